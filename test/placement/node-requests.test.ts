import assert from "node:assert/strict";
import { test } from "node:test";
import { type Clock, QuorateError } from "@quorate/base";
import type { CatalogState } from "@quorate/catalog";
import {
  type AskNode,
  briefReportRequestCodec,
  forwardedRequestCodec,
  nodeReportCodec,
  toBriefReport,
  TOPICS,
} from "@quorate/placement";
import { NodeRequests } from "../../packages/placement/src/controller/node-requests.ts";
import { readGroups } from "../../packages/placement/src/groups.ts";
import { Nodes } from "../../packages/placement/src/nodes.ts";
import type { NodeReport } from "../../packages/placement/src/view.ts";
import { majorityOf, member } from "../paxos/nodes.ts";

const IDS = Array.from({ length: 14 }, (_, index) => index + 1);
const MEMBERS = { ...majorityOf(1, 2, 3), nonVoters: IDS.slice(3).map((node) => member(node)) };
const CONTROLLER = 4;
const TIMEOUT_MS = 1_500;

/** All nodes hear each other, and have run for an hour. Node 1 leads the main group. */
function reportOf(node: number): NodeReport {
  const role = node === 1 ? "leader" : node <= 3 ? "follower" : "non-voter";
  const membership = { members: MEMBERS, slot: 5, floor: 0 };
  const figures = { leadingMs: 0, membershipMs: 0, chosenTo: 9, bytes: 0, commandsPerSecond: 0 };
  return {
    node,
    incarnation: member(node).incarnation,
    life: 1,
    upMs: 3_600_000,
    silences: IDS.filter((other) => other !== node).map((other) => ({ node: other, silentMs: 10 })),
    diskFull: false,
    hasLostPromises: false,
    machines: [],
    groups: [{ group: 1, role, membership, ...figures, versions: [], arriving: [0, 0], canVote: true }],
  };
}

function setUp(registered = IDS) {
  /** The controller cannot reach the nodes in `cut`, and nobody those in `deaf`. */
  const [cut, deaf] = [new Set<number>(), new Set<number>()];
  let nowMs = 0;
  const answer: AskNode = (node, topic, content) => {
    if (topic === TOPICS.forward) {
      const request = forwardedRequestCodec.decode(content);
      return deaf.has(request.node) ? timeOut() : answer(request.node, request.topic, request.content);
    }
    const report = reportOf(node);
    const sent = content.length === 0 ? report : toBriefReport(report, briefReportRequestCodec.decode(content));
    return Promise.resolve(nodeReportCodec.encode(sent));
  };
  const timeOut = (): Promise<never> => {
    nowMs += TIMEOUT_MS;
    return Promise.reject(new QuorateError("DEADLINE", "no answer", { outcome: "unknown" }));
  };
  const ask: AskNode = (node, ...request) => (cut.has(node) || deaf.has(node) ? timeOut() : answer(node, ...request));
  const requests = new NodeRequests(CONTROLLER, ask, { nowMs: () => nowMs } as Clock);
  const nodes = registered.map((node) => ({ ...member(node), life: 1, zone: "", state: "up", keyed: [] }));
  const read = async (): Promise<Nodes> => {
    nowMs += 5_000;
    return new Nodes(await requests.readView({ nodes } as unknown as CatalogState, undefined));
  };
  return { cut, deaf, requests, read };
}

for (const failsAt of ["report", "step"])
  test(`a node is not silent if only its link to the controller breaks before a ${failsAt}`, async () => {
    const { cut, requests, read } = setUp();
    await read();
    cut.add(9);
    if (failsAt === "step") await assert.rejects(requests.ask(9, TOPICS.step, new Uint8Array(0)), { code: "DEADLINE" });
    assert.equal((await read()).isSilent(9), false);
    assert.notEqual((await read()).find(9)!.report, null);
  });

test("a node that sends heartbeats but answers nobody is silent from the second round on", async () => {
  const { deaf, read } = setUp();
  await read();
  deaf.add(9);
  await read();
  const silentMs = (await read()).silenceMs(9);
  assert.ok(silentMs >= 5_000 && (await read()).silenceMs(9) > silentMs);
});

test("the members of the main group are known although none of its voters reports", async () => {
  const { deaf, read } = setUp();
  for (const node of [1, 2, 3]) deaf.add(node);
  for (let round = 0; round < 3; round++) assert.equal(readGroups(await read())[0]!.voters.length, 3);
});

test("a member that has not registered in the catalog is not dead while other nodes hear it", async () => {
  const { read } = setUp(IDS.slice(0, -1));
  for (let round = 0; round < 2; round++) assert.equal((await read()).isDead(14), false);
});
