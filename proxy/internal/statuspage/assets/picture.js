// The picture of a group and its sentinels, or of a cluster's shards.

import { html } from "./dom.js";
import { bytes, count, dotted, duration, whole } from "./format.js";

export function picture(s) {
  if (s.shards) return s.shards.map(shard);
  const proxy = card("proxy", dotted("This proxy", s.version), null, count(s.clients, "client"), `${count(s.held, "request")} held`);
  const listed = s.verdicts?.upgrade.proxies;
  return [tree(proxy, s.nodes, s.trouble), ...(s.sentinels ? [sentinels(s)] : []), ...(listed ? [proxies(listed)] : [])];
}

// stateOf returns the tone and the word for a node's state.
export function stateOf(node) {
  if (node.syncing) return ["warn", "Syncing"];
  if (node.silent && node.stopped) return ["warn", "Stopped"];
  if (node.silent) return ["bad", node.up ? "No answer" : "Down"];
  if (!node.up) return ["warn", node.role === "master" ? "Not serving" : "Not replicating"];
  return ["good", "Up"];
}

function shard(s) {
  const slots = card("slots", `Shard ${s.id}`, null, count(s.slots, "slot"), s.moving ? `${whole(s.moving)} moving` : "None moving");
  return html("div.shard", tree(slots, s.nodes ?? [], s.trouble));
}

function tree(root, nodes, trouble) {
  const master = nodes.find(n => n.role === "master"), replicas = nodes.filter(n => n !== master);
  const none = html("div.branch", html("span.lag"), html("div.card.note", "No replicas"));
  return html("div.tree",
    root,
    html(trouble ? "div.wire.cut" : "div.wire"),
    master ? nodeCard(master) : card("master", "Master", ["bad", "Unknown"], "None reported"),
    html("div.wire"),
    html("div", ...replicas.map(r => branch(r, master && !master.silent)), !replicas.length && none));
}

function branch(replica, masterAnswers) {
  const linked = masterAnswers && replica.up && !replica.silent;
  const lag = html("span.lag", linked && lagOf(replica));
  if (linked && replica.lagKnown) lag.title = `${bytes(replica.lagBytes)} behind the master`;
  return html(linked || replica.syncing ? "div.branch" : "div.branch.cut", lag, nodeCard(replica));
}

function lagOf(replica) {
  if (!replica.lagKnown) return "lag unknown";
  return replica.lagBytes ? `lag ${duration(Math.max(1, replica.lagMs))}` : "no lag";
}

function nodeCard(n) {
  const label = n.role === "master" ? dotted("Master", n.version) : dotted("Replica", n.version, n.neverMaster && "priority 0");
  const usage = n.usage && dotted(count(n.usage.keys, "key"), bytes(n.usage.memory));
  const reads = n.readShare >= 0 && html("p.note", `${whole(100 * n.readShare)}% of reads in the last 10 s`);
  return card(n.role, label, stateOf(n), n.addr, n.silent ? "Does not answer this proxy" : dotted(usage, `RTT ${duration(n.answersMs)}`), reads);
}

function card(kind, label, state, title, note, more) {
  const [tone, word] = state ?? ["plain"];
  return html(`div.card.${kind}.${tone}`,
    html("div", html("span.label", label), word && html(`span.state.${tone}`, word)), html("b", title), html("p.note", note), more);
}

function sentinels({ sentinels: all, backend, verdicts }) {
  const raft = backend === "holdfast", led = all.some(s => s.leader);
  const summary = dotted(`${all.filter(s => s.up).length} of ${all.length} up`, raft && !led && "no leader");
  return html("div.sentinels", html("p", html("b", "Sentinels"), html("span.note", summary)), ...all.map(s => {
    const absent = verdicts?.outage?.stopped?.includes(s.addr) ? html("span.state.warn", "Stopped") : html("span.state.bad", "No answer");
    const state = s.up ? html("span.state.good", s.leader ? "Leader" : led ? "Follower" : "Up") : absent;
    return html(s.leader ? "div.sentinel.leader" : "div.sentinel", html("span", s.addr), s.version && html("span.note", s.version), state);
  }));
}

// proxies shows the proxies that are connected to the sentinels, by version.
function proxies(listed) {
  const chips = listed.flatMap(p => {
    const more = p.count - p.addrs.length, names = more ? [...p.addrs, `${whole(more)} more`] : p.addrs;
    return names.map(name => html("div.sentinel", html("span", name), html("span.note", p.version)));
  });
  return html("div.sentinels", html("p", html("b", "Proxies"), html("span.note", "connected to the sentinels")), ...chips);
}
