// Formats for numbers, times and lists.

export const whole = n => Math.round(n).toLocaleString("en");
export const compact = n => n.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 });
export const count = (n, noun) => `${whole(n)} ${noun}${n === 1 ? "" : "s"}`;
export const dotted = (...parts) => parts.filter(Boolean).join(" · ");
export const sentence = text => text.replace(/^[a-z](?=[a-z]* )/, c => c.toUpperCase());

const rounded = n => +n.toPrecision(3);
const bytePower = n => Math.min(4, Math.floor(Math.log2(Math.max(1, n)) / 10));

// byteUnit returns the size of the unit in which bytes shows n.
export const byteUnit = n => 1024 ** bytePower(n);

// bytes shows n in the unit that suits scale, so that the labels of an axis can share one.
export const bytes = (n, scale = n) => `${rounded(n / byteUnit(scale))} ${["B", "KiB", "MiB", "GiB", "TiB"][bytePower(scale)]}`;

export function duration(ms) {
  if (ms < 1000) return `${rounded(+ms.toFixed(2))} ms`;
  return ms < 600_000 ? `${rounded(ms / 1000)} s` : `${whole(ms / 60_000)} min`;
}

export const second = at => new Date(at).toLocaleTimeString("en-GB");
export const minute = at => second(at).slice(0, 5);
export const moment = at => `${new Date(at).toLocaleDateString("en", { month: "short", day: "numeric" })}, ${second(at)}`;
