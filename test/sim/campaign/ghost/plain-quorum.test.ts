import assert from "node:assert/strict";
import { test } from "node:test";
import { quorumOf } from "@quorate/paxos";
import { plainQuorumOf } from "../../../../sim/src/campaign/ghost/plain-quorum.ts";
import { quorumZoneOf, ruleOf } from "../../../../sim/src/campaign/model/quorum-rule.ts";

for (const quorum of ["majority", "flexible", "zones"] as const) {
  test(`the ghost and the engine agree on every set of up to seven voters: ${quorum}`, () => {
    for (let count = 1; count <= 7; count++) {
      const nodes = Array.from({ length: count }, (_, index) => index + 1);
      const voters = nodes.map((node) => ({ node, incarnation: node, zone: quorumZoneOf({ quorum }, node) }));
      const members = { voters, nonVoters: [], quorum: ruleOf({ quorum }, count), leaseMs: 0 };
      const [plain, real] = [plainQuorumOf(members), quorumOf(members)].map((rule) => ({
        bits: nodes.flatMap((node) => [rule.bit(node, node), rule.bit(node, 99)]),
        sets: Array.from({ length: 2 ** count }, (_, votes) => [
          rule.isPrepareQuorum(votes),
          rule.isAcceptQuorum(votes),
        ]),
      }));
      assert.deepEqual(plain, real);
    }
  });
}
