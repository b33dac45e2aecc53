# Reads the output of a failed go test, and prints the commands that repeat its failures. It exits 1 if it finds none.
# The variable stage is the stage of .ci/run, and command is the go test that the stage ran.

/^--- FAIL: / { failed[++tests] = $3 }

# A crash or a timeout also keeps the package's remaining tests from running.
/^(panic|fatal error): / { crashed = 1 }

# The simulation prints its own command for each seed that fails.
sub(/^ *replay: go test/, "go test") { print; seeds = found = 1 }

/^FAIL\t/ {
  found = 1
  package = $2
  sub(/^holdfast(\/conf\/helm\/charttest)?/, ".", package)
  if (stage == "seeds" || stage == "simulation") {
    if (!seeds || crashed) print command
  } else {
    for (i = 1; i <= tests; i++) print ".ci/run", stage, package, "-run '^" failed[i] "$'"
    if (!tests || crashed) print ".ci/run", stage (stage ~ /compose|drills|releases/ ? "" : " " package)
  }
}

/^(FAIL|ok  )\t/ { tests = crashed = 0 }

END { exit !found }
