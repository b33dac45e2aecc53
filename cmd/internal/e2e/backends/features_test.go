package backends

// features is the table. The rows without an event run in this order.
var features = []row{
	// rows_data_test.go
	{name: "new-requests", across: intact, play: newRequestsWait},
	{name: "writes-at-switchover", across: planned, line: "acknowledged writes at a planned switchover", play: writesAtSwitchover},
	{name: "writes-at-failure", across: lossy, line: "acknowledged writes when the master fails", play: writeBeforeFailure},
	{name: "undone-read", across: lossy, line: "a read can show a write that a failure undoes", play: undoneRead},
	{name: "empty-master", across: emptied, line: "a master that restarts empty before a failover", play: emptyMaster},
	{name: "write-in-flight", across: hung, line: "a write in flight at a failed master", play: writeInFlight},
	{name: "wait", across: steady, play: waitConfirms},
	{name: "wait-for-earlier-master", across: planned | crashed | lossy, line: waitLine, play: waitForEarlierMaster},
	{name: "waitaof-for-earlier-master", across: lossy, line: waitLine, play: waitAOFForEarlierMaster},
	{name: "scan", across: steady | planned | crashed, line: "SCAN across a change of master", play: scanKeys},
	{name: "sscan", across: intact, play: scanMembers},
	{name: "reads", line: "reads go to", play: whereReadsGo},

	// rows_state_test.go
	{name: "multi", across: intact, play: openTransaction},
	{name: "watch", across: intact, play: watchedKey},
	{name: "several-slots", line: "transactions, scripts and commands with several keys", play: transactionAcrossSlots},
	{name: "blocked-pop", across: steady | planned | moved, except: quiet, play: blockedPop},
	{name: "blocked-pop-at-failure", across: crashed, line: "a blocked pop when the master fails", play: blockedPopAtFailure},
	{name: "blocked-xread", across: intact, except: quiet, play: blockedRead},
	{name: "scripts", across: intact, play: loadedScript},
	{name: "functions", across: intact, play: loadedFunction},
	{name: "login", across: intact, play: loggedInUser},
	{name: "new-user", line: "ACL SETUSER and CONFIG SET reach", play: newUser},
	{name: "new-setting", line: "ACL SETUSER and CONFIG SET reach", play: newSetting},
	{name: "script-cache", across: planned, line: "scripts after a failover", play: scriptCache},

	// rows_messages_test.go
	{name: "subscribers", across: intact | lossy | emptied, play: func(c *cell) { subscribers(c, c.keeping) }},
	{name: "shared-subscribers", across: crowded, play: func(c *cell) { subscribers(c, c.shared) }},
	{name: "subscriber-gaps", across: planned | moved | crashed | lossy | emptied, line: "subscribers when their master changes", play: subscriberAtGap},
	{name: "tracking", across: intact, play: trackedKey},
	{name: "tracking-redirect", line: "CLIENT TRACKING with REDIRECT in RESP2", play: redirectedTracking},

	// rows_server_test.go
	{name: "script-kill", play: killScript},
	{name: "function-kill", play: killFunction},
	{name: "pause", play: pauseWrites},
	{name: "keyless", across: frozen, line: "logins and reads without keys while a master hangs", play: keylessAtSilentMaster},
	{name: "reports", across: intact | lossy | emptied, play: reportsAfterEvent},
	{name: "health", across: down, line: "`/healthz` while a master is down", play: healthWithoutMaster},

	// rows_top_test.go
	{name: "top", play: topCounts},
}

const waitLine = "WAIT and WAITAOF for a write to an earlier master"
