// Polls the proxy while the page is visible, and shows the summary, the findings and the failovers.

import { sampleEvery, showCharts } from "./chart.js";
import { byId, fill, html } from "./dom.js";
import { bytes, compact, count, dotted, duration, moment, second, sentence, whole } from "./format.js";
import { latency } from "./latency.js";
import { picture, stateOf } from "./picture.js";

const backEnds = { "redis-sentinel": "Redis Sentinel", cluster: "Cluster", master: "Fixed master" };
const outlooks = {
  yes: ["good", "Possible now"], no: ["bad", "Not possible"], partly: ["warn", "In some shards"], unknown: ["plain", "Unknown"],
};

// These give the tone and the headline for each answer of a verdict.
const serving = { yes: ["good", "Serving"], no: ["bad", "Not serving"], unknown: ["warn", "Unknown"] };
const quorum = { yes: ["good", "Reached"], no: ["bad", "Not reached"], unknown: ["plain", "Unknown"] };
const wholeness = { yes: ["good", "Whole"], no: ["warn", "Not whole"], unknown: ["plain", "Unknown"] };
const backups = {
  ok: ["good", "Current"], starting: ["plain", "Starting"], behind: ["warn", "Behind"], failing: ["bad", "Failing"],
  "at-risk": ["warn", "At risk"], stopped: ["bad", "Stopped"], none: ["plain", "None"], unknown: ["plain", "Unknown"],
};
const copies = { equal: ["good", "Equal"], different: ["bad", "Different"], overdue: ["warn", "Overdue"], unknown: ["plain", "Unknown"] };
const upgrades = { complete: ["good", "Complete"], incomplete: ["warn", "Incomplete"], unknown: ["plain", "Unknown"] };

const sites = {
  primary: ["good", "Primary"], following: ["good", "Standby"], copying: ["warn", "Copying"], stuck: ["bad", "Stuck"], fenced: ["bad", "Fenced"],
};

const shownSite = v => [v.problem ? "bad" : sites[v.state][0], sites[v.state][1], sentence(v.summary)];
const shown = (answers, v) => [...answers[v.answer], sentence(v.reason)];

// service returns the tone, the headline and the explanation of the endpoint's state. Only a Holdfast group has verdicts.
function service(s) {
  if (s.verdicts) return shown(serving, s.verdicts.serving);
  const shards = s.shards ?? [], nodes = s.nodes.concat(shards.flatMap(x => x.nodes ?? []));
  const unserved = shards.length && shards.reduce((n, x) => x.trouble ? n : n - x.slots, 16384);
  const ailing = nodes.filter(n => stateOf(n)[0] !== "good").length, silent = s.sentinels?.filter(x => !x.up).length;
  const missing = [ailing && count(ailing, "node"), silent && count(silent, "sentinel")].filter(Boolean).join(" and ");
  if (s.trouble) return ["bad", "Not serving", "Requests wait for a master, up to hold-timeout."];
  if (unserved) return ["bad", "Partly serving", `No master serves ${count(unserved, "slot")}.`];
  if (nodes.some(n => n.role === "master" && n.silent)) return ["bad", "Impaired", "A master does not answer this proxy."];
  if (s.problems?.length) return ["bad", "Impaired", "A master is up, but see the reports below."];
  if (missing) return ["warn", "Serving", `${missing} out of service.`];
  if (shards.length) return ["good", "Serving", "Every slot has a master."];
  return ["good", "Serving", "All nodes are up."];
}

function summary(s) {
  const once = note => reports(s).some(f => note.includes(f.text.slice(1))) ? "See the reports below" : note;
  const tile = (label, tone, value, note) =>
    html("div", html("h2.label", label), html(tone ? `p.value.state.${tone}` : "p.value", value), html("p.note", once(note)));
  const u = s.usage, limit = u?.maxMemory ? `${whole(100 * u.memory / u.maxMemory)}% of ${bytes(u.maxMemory)}` : "No maxmemory";
  return [
    tile("Endpoint", ...service(s)),
    tile("Failover", ...outlooks[s.outlook.possible], sentence(s.outlook.reason)),
    ...s.verdicts ? [tile("Quorum", ...shown(quorum, s.verdicts.quorum)), tile("Group", ...shown(wholeness, s.verdicts.whole))] : [],
    tile("Memory", "", u ? bytes(u.memory) : "–", u ? limit : "Not reported"),
    tile("Keys", "", u ? (u.keys < 1e8 ? whole : compact)(u.keys) : "–", u ? (s.shards ? "On all masters" : "On the master") : "Not reported"),
    ...s.verdicts ? [tile("Backup", ...backups[s.verdicts.backup.state], sentence(s.verdicts.backup.reason))] : [],
    ...s.verdicts ? [tile("Upgrade", ...upgrades[s.verdicts.upgrade.state], sentence(s.verdicts.upgrade.reason))] : [],
    ...s.verdicts?.copies ? [tile("Copies", ...copies[s.verdicts.copies.state], sentence(s.verdicts.copies.reason))] : [],
    ...s.verdicts?.site ? [tile("Site", ...shownSite(s.verdicts.site))] : [],
  ];
}

// reports returns the problems and notices, without those that the outage replaces.
function reports(s) {
  const all = [...s.problems ?? [], ...s.notices ?? []].filter(f => !s.verdicts?.outage?.notices?.includes(f.text));
  if (s.waits && !all.some(f => f.text.includes(s.waits))) all.splice(s.problems?.length ?? 0, 0, { from: ["sentinels"], text: s.waits });
  return all;
}

// findings lists the problems before the notices, and each text once with all who report it.
function findings(s) {
  return reports(s).map(f => html("li",
    s.problems?.includes(f) ? html("b.state.bad", "Problem") : html("b.state.warn", "Notice"),
    html("p", sentence(f.text)),
    html("p.note", dotted(f.kind, `since ${moment(f.since)}`, f.from.join(", ")))));
}

// failoversOf returns the sentinels' list if they keep one, and otherwise what the proxy saw; newest first.
function failoversOf(s, past) {
  if (s.failovers) return s.failovers.map(f => ({ ...f, at: Date.parse(f.began), took: Date.parse(f.ended) - Date.parse(f.began) }));
  return (past.changes ?? []).map(c => ({ ...c, reason: "this proxy saw the master change" })).reverse();
}

function failoverRow(f) {
  return html("li",
    html("p.note", moment(f.at)),
    html("p", `${f.from} → `, html("b", f.to)),
    html("p.note", sentence(f.reason)),
    html("p.note", f.took >= 0 && `Took ${duration(f.took)}`),
    f.loss && html("p.state.bad", `Acknowledged writes may be lost: ${f.loss}`));
}

function show(s, past) {
  const failovers = failoversOf(s, past), group = s.sentinels ? s.group : "";
  document.title = dotted(service(s)[1], group, "Holdfast");
  byId("main").hidden = false;
  byId("group").textContent = group;
  byId("facts").textContent = dotted(s.backend === "holdfast" ? `Epoch ${s.epoch}` : backEnds[s.backend], `Updated ${second(s.at)}`);
  byId("version").textContent = dotted(`Version ${s.version}`, `Proxy up ${s.uptime}`);
  const { floating, outage } = s.verdicts ?? {}, tone = service(s)[0] === "bad" ? "bad" : "warn";
  fill(byId("floating"), floating ? [html("span", "Floating address ", html("b", floating.address), `, held by ${floating.holder}`)] : []);
  fill(byId("outage"), outage ? [html(`b.state.${tone}`, outage.summary), html("p", outage.advice)] : []);
  fill(byId("summary"), summary(s));
  fill(byId("findings"), findings(s));
  fill(byId("picture"), picture(s));
  fill(byId("latency"), latency(s.latency));
  fill(byId("failovers"), failovers.length ? failovers.slice(0, 20).map(failoverRow) : [html("li.note", "No failover is known.")]);
  showCharts(s.at, past.samples ?? [], failovers);
}

function showOffline(offline) {
  byId("main").classList.toggle("stale", offline);
  byId("offline").hidden = !offline;
  if (offline) document.title = "No answer · Holdfast";
}

async function get(path) {
  const reply = await fetch(path, { signal: AbortSignal.timeout(5000) });
  if (!reply.ok) throw new Error(`${path}: ${reply.status}`);
  return reply.json();
}

let past = {};

async function refresh() {
  let live;
  try {
    live = await get("live.json");
    if (Math.abs(live.at - (past.samples?.at(-1).at ?? 0)) > sampleEvery) past = await get("history.json");
  } catch {
    return showOffline(true);
  }
  showOffline(false);
  show(live, past);
}

async function poll() {
  if (!document.hidden) await refresh().catch(reportError);
  setTimeout(poll, 1000);
}
poll();
