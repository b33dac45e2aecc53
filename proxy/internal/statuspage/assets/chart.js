// The charts of the last 15 minutes. They share one time axis and one cursor.

import { byId, fill, html, svg } from "./dom.js";
import { bytes, byteUnit, compact, duration, minute, second, whole } from "./format.js";

export const sampleEvery = 5000;
const span = 15 * 60_000, tickEvery = 5 * 60_000;
const left = 50, top = 16, bottom = 106;

// The axis of a chart reaches at least to "least", so that noise does not look like an event.
const charts = [
  { title: "Requests per second", of: s => s.rate, text: whole, tick: compact, least: 10 },
  { title: "Round trip to the master", of: s => s.answersMs, text: duration, least: 1 },
  { title: "Replica lag", of: s => s.lagMs, text: duration, least: 100 },
  { title: "Clients", of: s => s.clients, text: whole, tick: compact, least: 10 },
  { title: "Memory", of: s => s.usage?.memory, text: bytes, unit: byteUnit, least: 2 ** 20 },
  { title: "Keys", of: s => s.usage?.keys, text: whole, tick: compact, least: 10 },
];

let shown = null; // the arguments of the last showCharts
let cursor = null; // the pointer's position on the time axis, from 0 to 1

export function showCharts(now, samples, failovers) {
  const recent = x => x.at >= now - span && x.at <= now;
  shown = { now, samples: samples.filter(recent), failovers: failovers.filter(recent) };
  redraw();
}

function redraw() {
  if (shown) charts.forEach(chart => draw(chart, shown));
}

function draw(chart, { now, samples, failovers }) {
  const right = chart.plot.clientWidth, most = axisEnd(chart, samples);
  const x = at => right - (right - left) * (now - at) / span, y = value => bottom - (bottom - top) * value / most;
  const picked = cursor === null ? samples.at(-1) : samples.find(s => Math.abs(now - (1 - cursor) * span - s.at) < sampleEvery * 0.6);
  const value = picked && chart.of(picked), pointed = cursor !== null && picked;
  fill(chart.reading, [html("span.note", pointed && `${second(picked.at)}\u2002`), html("b", value === undefined ? "–" : chart.text(value))]);
  fill(chart.plot, [
    ...[0, most / 2, most].flatMap(v => [
      path("grid", `M${left},${y(v)}H${right}`),
      svg("text", { x: left - 8, y: y(v) + 4, "text-anchor": "end" }, v ? (chart.tick ?? chart.text)(v, most) : "0"),
    ]),
    ...ticks(now).flatMap(at => [
      path("grid", `M${x(at)},${top}V${bottom + 4}`),
      svg("text", { x: x(at), y: bottom + 17, "text-anchor": "middle" }, minute(at)),
    ]),
    ...runs(samples, s => s.down).map(run => {
      const from = Math.max(left, x(run[0].at - sampleEvery));
      return path("outage", `M${from},${top}H${x(run.at(-1).at)}V${bottom}H${from}z`);
    }),
    ...runs(samples, s => chart.of(s) !== undefined).flatMap(run => {
      const line = "M" + run.map(s => `${x(s.at)},${y(chart.of(s))}`).join("L");
      return [path("area", `${line}V${bottom}H${x(run[0].at)}z`), path("curve", `${line}h0`)];
    }),
    ...failovers.flatMap(f => [
      path("failover", `M${x(f.at)},${top}V${bottom}`),
      path("flag", `M${x(f.at)},${top}l-4,-7h8z`, svg("title", {}, `${second(f.at)}: ${f.from} → ${f.to}`)),
    ]),
    ...(pointed ? [path("cursor", `M${x(picked.at)},${top}V${bottom}`)] : []),
  ]);
}

const path = (name, d, ...children) => svg("path", { class: name, d }, ...children);

// axisEnd returns a round number that no value exceeds, and whose half is round too.
function axisEnd(chart, samples) {
  const most = Math.max(chart.least, ...samples.map(s => chart.of(s) ?? 0)), unit = chart.unit?.(most) ?? 1;
  const power = unit * 10 ** Math.floor(Math.log10(most / unit));
  return power * [1, 1.2, 1.6, 2, 3, 4, 6, 8, 10].find(step => step * power >= most);
}

function ticks(now) {
  return Array.from({ length: span / tickEvery }, (_, i) => now - now % tickEvery - i * tickEvery);
}

// runs returns the unbroken sequences of samples that pass the test.
function runs(samples, test) {
  const all = [];
  samples.forEach((s, i) => {
    if (!test(s)) return;
    const before = samples[i - 1];
    if (before && test(before) && s.at - before.at < 3 * sampleEvery) all.at(-1).push(s);
    else all.push([s]);
  });
  return all;
}

function moveCursor(event) {
  const box = event.currentTarget.getBoundingClientRect(), at = (event.clientX - box.left - left) / (box.width - left);
  cursor = event.type === "pointerleave" || at < 0 ? null : at;
  redraw();
}

for (const chart of charts) {
  chart.reading = html("span");
  chart.plot = svg("svg", { role: "img", "aria-label": `${chart.title} in the last 15 minutes` });
  for (const type of ["pointerdown", "pointermove", "pointerleave"]) chart.plot.addEventListener(type, moveCursor);
  byId("charts").append(html("figure", html("figcaption", html("span.label", chart.title), chart.reading), chart.plot));
}
addEventListener("resize", redraw);
