// Shows how long this proxy's clients wait, and for what.

import { html } from "./dom.js";
import { duration, sentence, whole } from "./format.js";

const row = s => html("li.stage",
  html(s.cause ? "b.state.warn" : "b", s.stage),
  html("p", s.stage === "network" ? `Round trip ${duration(s.meanMs)}` : `Mean ${duration(s.meanMs)}, max ${duration(s.maxMs)}`),
  html("p.note", s.stage !== "network" && `${whole(s.slow)} of ${whole(s.samples)} over 10 ms`),
  html("p.note", s.place));

export const latency = l => l ? [html("li", sentence(l.summary)), ...(l.stages ?? []).map(row)] : [];
