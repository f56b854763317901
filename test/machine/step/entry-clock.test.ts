import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { compose, DATE_MACHINE, dateMachine, encodeBatch, fromReducer } from "@quorate/machine";
import { LogOfMachines } from "../log-of-machines.ts";

const DATE_MS = 1_800_000_000_000;
const LEADER_MS = DATE_MS + 86_400_000;

const clock = fromReducer({
  name: "clock",
  version: 1,
  dates: true,
  initial: 0,
  apply: (state, _command, _at, room) => [state, [Date.now(), new Date().getTime(), room.dateMs]],
  sessionEnded: () => Date.now(),
});

function start(logVersion: number) {
  const composite = compose([dateMachine, clock] as never);
  const activations = [composite.activation("session", logVersion)];
  for (const name of [DATE_MACHINE, "clock"]) activations.push(composite.activation(name, 1, logVersion));
  composite.step(encodeBatch(0, [], activations), () => undefined);
  const log = new LogOfMachines(composite);
  log.readDateMs = () => LEADER_MS;
  const setDate = (latestMs: number, isAgreed: boolean) =>
    [
      { session: 0, number: 1 },
      0,
      DATE_MACHINE,
      dateMachine.codecs.command.encode([DATE_MS, latestMs, isAgreed]),
    ] as const;
  return { log, setDate, session: log.open(60_000) };
}

for (const [logVersion, shownMs] of [
  [11, LEADER_MS],
  [12, DATE_MS],
] as const) {
  test(`rule 45: under log version ${logVersion}, the clocks show the date of the ${shownMs === DATE_MS ? "log" : "leader"}`, () => {
    const { log, setDate, session } = start(logVersion);
    const [, reply] = log.batch([setDate(DATE_MS, true), [{ session, number: 1 }, 0, "clock", encodeCbor(null)]]);
    assert.deepEqual(decodeCbor(reply!.bytes), [shownMs, shownMs, DATE_MS]);
    assert.equal(log.composite.needsDates, logVersion === 11);
  });
}

test("while the clocks disagree, a step that cannot wait sees the date that a majority has reached", () => {
  const { log, setDate, session } = start(12);
  log.batch([setDate(LEADER_MS, false)]);
  log.close(session, 1);
  assert.equal(decodeCbor(log.composite.query("clock", encodeCbor(null))), DATE_MS);
});
