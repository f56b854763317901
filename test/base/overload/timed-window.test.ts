import assert from "node:assert/strict";
import { test } from "node:test";
import { TimedWindow } from "@quorate/base";

const SETTINGS = { allowanceMs: 150, countMin: 2, firstCount: 1_000 };

/**
 * Sends through a window to a server with one queue. `worldAt` gives the cost of a request, the latency without a
 * queue, and the number of callers. Returns the answers a second and the longest latency between two times.
 */
function simulate(endMs, worldAt, bytes = 100) {
  const window = new TimedWindow(SETTINGS);
  const [flight, answers] = [[], []];
  let freeMs = 0;
  for (let nowMs = 0; nowMs < endMs;) {
    const { costMs, delayMs, callers = Infinity } = worldAt(nowMs);
    while (window.hasRoom() && flight.length < callers) {
      freeMs = Math.max(freeMs, nowMs) + costMs;
      flight.push({ ticket: window.send(1, bytes, nowMs), atMs: freeMs + delayMs });
    }
    const { ticket, atMs } = flight.shift();
    nowMs = Math.max(nowMs, atMs);
    window.end(ticket, nowMs, "answered");
    answers.push({ nowMs, tookMs: nowMs - ticket.sentMs });
  }
  return (fromMs, toMs) => {
    const some = answers.filter(({ nowMs }) => nowMs >= fromMs && nowMs < toMs);
    const slowestMs = some.reduce((most, { tookMs }) => Math.max(most, tookMs), 0);
    return { rate: (1_000 * some.length) / (toMs - fromMs), slowestMs };
  };
}

test("a server that becomes ten times slower stays busy, and its queue becomes short again", () => {
  for (const bytes of [100, 200_000]) {
    const between = simulate(20_000, (nowMs) => ({ costMs: nowMs < 5_000 ? 1 : 10, delayMs: 1 }), bytes);
    const { rate, slowestMs } = between(8_000, 20_000);
    assert.ok(rate > 95 && slowestMs < 200, `${rate} a second, ${slowestMs} ms`);
  }
});

test("when the latency rises without a queue, callers soon get all that it allows", () => {
  for (const bytes of [100, 200_000]) {
    const worldAt = (nowMs) => ({ costMs: 0.1, delayMs: nowMs < 1_000 ? 2 : 400, callers: 200 });
    const { rate } = simulate(10_000, worldAt, bytes)(3_000, 10_000);
    assert.ok(rate > (0.9 * 200) / 0.4, `${rate} a second`);
  }
});

test("a distant server is kept busy", () => {
  for (const delayMs of [100, 300, 1_000]) {
    const { rate, slowestMs } = simulate(60_000, () => ({ costMs: 1, delayMs }))(10_000, 60_000);
    assert.ok(rate > 800 && slowestMs < 3 * delayMs + 200, `${delayMs} ms away: ${rate} a second, ${slowestMs} ms`);
  }
});

test("a slow first answer does not allow a long queue for ever", () => {
  const between = simulate(120_000, (nowMs) => ({ costMs: 10, delayMs: nowMs === 0 ? 3_000 : 1 }));
  assert.ok(between(100_000, 120_000).slowestMs < 500);
});

test("an answer that has overtaken many others does not pass for their delivery", () => {
  const window = new TimedWindow({ ...SETTINGS, firstCount: 20 });
  const tickets = Array.from({ length: 20 }, () => window.send(1, 1, 0));
  window.end(tickets[19], 10, "answered");
  assert.equal(window.hasRoom(1), false);
});

test("a server that answers a whole window at once keeps a short queue", () => {
  const window = new TimedWindow(SETTINGS);
  window.end(window.send(1, 1, 0), 5, "answered");
  const lumpsMs = [];
  for (let nowMs = 5; lumpsMs.length < 30;) {
    const tickets = [];
    while (window.hasRoom()) tickets.push(window.send(1, 1, nowMs));
    lumpsMs.push(tickets.length * (lumpsMs.length % 2 === 0 ? 5 : 6));
    nowMs += lumpsMs.at(-1);
    for (const ticket of tickets) window.end(ticket, nowMs, "answered");
  }
  assert.ok(Math.max(...lumpsMs.slice(1)) < 250, lumpsMs.join());
});

test("the last answer of a lump does not pass for a fast server", () => {
  const window = new TimedWindow({ ...SETTINGS, firstCount: 10 });
  window.end(window.send(1, 1, 0), 1, "answered");
  const [early, late] = [window.send(9, 9, 1), window.send(1, 1, 140)];
  for (const ticket of [early, late]) window.end(ticket, 150, "answered");
  assert.equal(window.hasRoom(11), false);
});

test("an answer frees the room of much older tickets, but not of those that it has just overtaken", () => {
  const window = new TimedWindow({ ...SETTINGS, firstCount: 4 });
  const tickets = [0, 0, 900, 900, 900, 900, 1_000].map((sentMs) => window.send(1, 1, sentMs));
  window.end(tickets[6], 1_150, "answered");
  const free = Array.from({ length: 30 }, (_, count) => count).filter((count) => window.hasRoom(count)).length;
  for (const ticket of tickets.slice(0, 2)) window.end(ticket, 1_150, "answered");
  assert.equal(window.hasRoom(free), false, "the old ones have freed their room already, and cut nothing");
  window.end(tickets[2], 1_150, "repeated");
  assert.equal(window.hasRoom(free), true, "a recent one has kept its room");
});
