import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, QuorateError } from "@quorate/base";
import { fromReducer, type MachineDefinition } from "@quorate/machine";
import { type ClientProgram, simulate } from "@quorate/sim";

/** Returns a release of the wallet machine. `fee` depends on the version in force. */
function wallet(version: number, fee: (version: number) => number): MachineDefinition<never> {
  return fromReducer<number, null, number>({
    name: "wallet",
    version,
    versionMin: 1,
    versionFor: () => 1,
    initial: 0,
    apply: (sum, _command, at) => [sum + fee(at.version), sum + fee(at.version)],
  }) as unknown as MachineDefinition<never>;
}

const payer: ClientProgram = async (caller, { sleep, isLoaded }) => {
  while (isLoaded()) {
    await sleep(30);
    try {
      await caller.call("wallet", encodeCbor(null));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }
};

const runs = { clients: [payer], faults: ["upgrade"], nodes: 3, seconds: 3 } as const;

test("a release that keeps old versions as they were is upgraded to without a violation", async () => {
  const { failure } = await simulate({
    machine: wallet(1, () => 1),
    next: wallet(2, (version) => version),
    seeds: 2,
    ...runs,
  });
  assert.equal(failure, null);
});

test("a release that changes what an old version does is found", async () => {
  const { failure } = await simulate({ machine: wallet(1, () => 1), next: wallet(2, () => 2), seeds: 4, ...runs });
  assert.match(failure?.invariant ?? "", /^[DEX]\d$/);
});
