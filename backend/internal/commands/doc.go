// Package commands implements the commands that operate on data. There is one file per data type, which
// starts with its rows of the handler table.
//
// # Handler contract
//
// The dispatcher (package backend) has checked the name, the arity, the ACL and the role, holds the
// engine lock, and passes a Ctx. A handler
//
//  1. parses and validates every argument, replying with an error and returning before it changes
//     anything;
//  2. reads and changes the store through c.DB (package store says how long the bytes it hands out
//     live: until the next mutation);
//  3. appends exactly one reply through c's reply methods, in c.Proto;
//  4. counts its changes with c.Changed(n), as Redis counts server.dirty, and reports keyspace events
//     with c.Notify;
//  5. names the commands to replicate only if they are not the request itself: c.Propagate(words…) once
//     for each command, or c.PropagateNothing(). A request that changed nothing is never replicated. A
//     request that depends on chance, on the current time, on waiting clients, on an encoding or on the
//     order of a hash table is replicated as its effect: SPOP as SREM, EXPIRE as PEXPIREAT, BLPOP as LPOP.
//
// The handler of a blocking command, such as BLPOP, calls c.Block and sends no reply if no data is
// available. It runs again with the same arguments when one of its keys changes. On timeout, the
// dispatcher sends the null reply that was passed to Block. Inside MULTI or a script, where blocking
// is not allowed, Block sends that reply at once.
//
// A loop whose length depends on the data or on the request stops once c.Interrupted is true.
//
// Handlers keep no state between calls, start no goroutine and never read the clock: c.Now is fixed for
// a whole transaction or script.
package commands
