import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { compose, encodeBatch, fromReducer } from "@quorate/machine";
import { LogOfMachines, restored } from "../../machine/log-of-machines.ts";

/** One step fires the timers of fewer keys than this. */
const SEATS = 1_001;
const LAST_SEAT = "seat-2000";
const RESERVED_MS = 1_000;

/** A seat that can be reserved for a second, and must be paid for within this time. */
const seats = keyed(
  fromReducer({
    name: "seats",
    version: 1,
    initial: { endsMs: Infinity, isPaid: false },
    apply(seat, command: "reserve" | "pay", { logTimeMs }) {
      if (command === "reserve") return [{ ...seat, endsMs: logTimeMs + RESERVED_MS }, "reserved"];
      return seat.endsMs === Infinity ? [seat, "refused"] : [{ endsMs: Infinity, isPaid: true }, "paid"];
    },
    timer: {
      dueMs: ({ endsMs }) => endsMs,
      fire: () => ({ endsMs: Infinity, isPaid: false }),
    },
  }),
);

/** Reserves so many seats that one step cannot end all reservations, and lets them end. */
function reserveAll(log: LogOfMachines): (command: "reserve" | "pay") => unknown {
  const session = log.open(1_000_000);
  let number = 0;
  const send = (names: readonly string[], command: string): unknown =>
    log
      .batch(names.map((name) => [{ session, number: ++number }, number - 1, "seats", encodeCbor([name, command])]))
      .map(({ bytes }) => decodeCbor(bytes))
      .at(-1);
  send(
    Array.from({ length: SEATS }, (_, index) => `seat-${2_000 - index}`),
    "reserve",
  );
  log.nowMs += RESERVED_MS;
  return (command) => send([LAST_SEAT], command);
}

test("a command never finds a key whose timer is overdue, even if too many timers are due for one step", () => {
  const log = new LogOfMachines(compose([seats]));
  const send = reserveAll(log);
  assert.equal(send("pay"), "refused");
  assert.equal(send("reserve"), "reserved");
  assert.equal(send("pay"), "paid");
});

test("in a log from an older release, timers fire before commands only once all nodes can do this", () => {
  const composite = compose([seats]);
  const beginning = [composite.activation("session", 1), composite.activation("seats", 1)];
  composite.step(encodeBatch(0, [], beginning), () => undefined);
  const log = new LogOfMachines(composite);
  const send = reserveAll(log);
  const copy = restored(composite);
  assert.equal(send("pay"), "paid");
  log.composite = copy;
  copy.step(encodeBatch(0, [], [copy.activation("session", 2)]), () => undefined);
  assert.equal(send("pay"), "refused");
});
