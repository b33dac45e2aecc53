// Package sessions tests that clients cannot tell a Holdfast proxy (the endpoint) from a single Redis server, even
// during disruptions (events): switchovers, crashes, reloads and periods without a master.
//
// # How a session runs
//
//  1. [Generate] turns a seed into a [Script]: the steps of a few connections that share keys and channels. The main
//     connection, called the subject, accumulates state such as subscriptions and watched keys. Each event has a
//     fixed place in the script, so that state is built before the event and used during and after it. The generator
//     tracks only enough state to choose valid, deterministic steps; it does not predict replies.
//  2. [Round.Play] runs many scripts at once, first against an undisturbed redis-server (the reference), and then
//     against the endpoint. All sessions wait for each other before each event. Each run records a transcript of
//     what was received. The reference's transcript determines which messages to wait for at the endpoint.
//  3. compare, a pure function, finds the first difference between the two transcripts that [Exceptions] does not
//     permit. A [Report] adds up failures, exceptions and coverage.
//
// To cover another command, add it to dataCommands, or to exchanges if Redis 7.0 lacks it, or add a row to actions.
// To test another kind of endpoint, implement [Target]; package backends of the end-to-end tests has one for
// every back end.
// All keys and channels of a session have the same hash tag.
//
// # Several proxies
//
// The connections of a session are spread over the [Proxies] proxies of a group. A script may therefore rely on the
// order of two connections' requests only if it has waited for the reply to the first, or for a message that it caused.
//
// # What it does not guarantee
//
// A random seed determines a session's requests, but not which of them a crash or reload interrupts.
// Sessions never use each other's keys; the linearizability tests cover concurrent access.
package sessions
