// Package statuspage serves the proxy's status page.
//
// The files in assets draw the page in the browser from two documents, and load nothing from another host:
//
//   - /live.json is a Snapshot: what the proxy knows, completed by a survey of the nodes and sentinels.
//     All viewers share one survey, and none is made while nobody looks.
//   - /history.json is the History of the last 15 minutes. Page.Record fills it whether or not anybody
//     looks. While the proxy is idle, that takes one query to each master per minute.
//
// The page only reports. Package verdict judges a Holdfast group, for the page and for its metrics; the Outlook
// of other back ends is decided here. Both are forecasts from the proxy's point of view.
package statuspage
