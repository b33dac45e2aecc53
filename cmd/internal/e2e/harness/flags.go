package harness

import "flag"

// ChaosRuns is how many times each fault scenario runs. A thorough test uses -chaos.runs 20.
var ChaosRuns = flag.Int("chaos.runs", 1, "runs of each story of a failure")

// DrillRuns is how many times each drill (a fault injected under load) runs. A thorough test uses
// -drill.runs 10.
var DrillRuns = flag.Int("drill.runs", 2, "runs of each drill")

// DrillSlack multiplies the limits on how long service may pause during a drill, because a busy
// machine can stall a process for seconds. To check the promised limits themselves, use -drill.slack 1
// on an idle machine.
var DrillSlack = flag.Float64("drill.slack", 5, "factor on the promised pauses")
