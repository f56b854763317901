import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { fromReducer } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import { type LoadTools, findFailure } from "@quorate/sim";
import { releaseTest } from "../abridged.ts";

/** Returns a release of the wallet machine. `fee` depends on the version in force. */
function wallet(version: number, fee: (version: number) => number) {
  return fromReducer<number, null, number>({
    name: "wallet",
    version,
    versionMin: 1,
    versionFor: () => 1,
    initial: 0,
    apply: (sum, _command, at) => [sum + fee(at.version), sum + fee(at.version)],
  });
}

const first = wallet(1, () => 1);

const payer = async (q: Quorate, { sleep, isLoaded }: LoadTools) => {
  while (isLoaded()) {
    await sleep(30);
    try {
      await q.machine(first).call(null);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }
};

const runs = {
  machines: [first],
  clients: [payer],
  faults: [],
  seconds: 3,
  settleSeconds: 0,
  shrinkSeconds: 0,
} as const;

releaseTest("a release that keeps old versions as they were is upgraded to without a violation", async () => {
  const { failure } = await findFailure({ ...runs, next: [wallet(2, (version) => version)], seeds: 2 });
  assert.equal(failure, null, failure?.text);
});

test("a release that changes what an old version does is found", async () => {
  const { failure } = await findFailure({ ...runs, next: [wallet(2, () => 2)], seeds: 4 });
  assert.match(failure?.invariant ?? "", /^[DEX]\d$/);
});
