// Package verdict judges a group of Holdfast sentinels and nodes. `holdfast status`, the status page and the
// proxy's metrics each collect the components' replies as Facts, and show what Judge makes of them.
//
// Judge is pure, and has no part in the decision to fail over. It forecasts that decision from the rules of
// docs/internals/safety.md, and from one point of view: a component that did not answer the caller counts as down. The
// replies are not an atomic snapshot, and a fault that no component has noticed yet is not among them.
//
// Components of earlier releases lack some fields of INFO. Judge then assumes the worst case that fits the
// other fields.
package verdict
