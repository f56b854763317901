/** Jobs that use a client wrongly. */
import { election, Fence } from "@quorate/lock";
import { PATIENT } from "../../../world/facts/patience.ts";
import { codeOf, insist } from "../patience.ts";
import { BOXES, boxes } from "./boxes.ts";
import type { Job } from "./desk.ts";
import { TWIN_KEYSPACE } from "./twins.ts";

/** Refused and failed uses of a lock must leave it free. */
export const misuseLocks: Job = async ({ run, admin: { lock, client } }) => {
  const acquire = (of: number): ReturnType<typeof lock.acquire> =>
    insist(run, () => lock.acquire("permits", { ...PATIENT, permits: { take: 1, of } }));
  const held = await acquire(2);
  const states: string[] = [];
  held.onState((state) => states.push(state));
  held.onState(() => states.push("unsubscribed"))();
  const codes = [await codeOf(acquire(3))];
  await held[Symbol.asyncDispose]();
  const next = await acquire(3);
  const fence = new Fence();
  for (const token of [next.token, held.token, 0]) codes.push(await codeOf(fence.run(token, () => undefined)));
  await next.release();
  const leadership = await election("election", client, lock).campaign(Uint8Array.of(1), PATIENT);
  await leadership[Symbol.asyncDispose]();
  codes.push(await codeOf(lock.withLock("work", () => lock.acquire(""), PATIENT)));
  const { locks } = await lock.list(PATIENT);
  const kept = locks.find(({ name, occupants }) => !name.startsWith("quorate") && occupants.length > 0);
  if (kept !== undefined) return `the lock ${kept.name} is still held`;
  const found = [...codes, states.at(-1), states.includes("unsubscribed"), fence.highestToken - next.token].join();
  return found === "BAD_COMMAND,,FENCED,BAD_OPTION,BAD_OPTION,released,false,0" ? undefined : `the calls gave ${found}`;
};

/** Every call of a closed client must fail at once, and its session must be gone. */
export const misuseClient: Job = async ({ run, cluster, admin }) => {
  const quorate = cluster.connect();
  const { client } = quorate;
  const keyspace = quorate.keyspace(TWIN_KEYSPACE);
  const [ofGroup] = await insist(run, () => client.groups.callersOf(BOXES, PATIENT));
  const ofKey = client.groups.callerOf(BOXES, "a");
  await insist(run, () => quorate.lock.acquire("owned", { ...PATIENT, delayMs: 0 }));
  const hasty = cluster.connect();
  const [cutOff] = await Promise.all([codeOf(hasty.keyed(boxes(1)).at("a").read(null)), hasty.close()]);
  if (cutOff !== "CLOSED") return `a read that waited for the groups when its client closed has ended with "${cutOff}"`;
  await client[Symbol.asyncDispose]();
  const [closedMs, request] = [run.world.nowMs, { group: 2, session: 1, number: 1 }];
  const calls: Readonly<Record<string, () => Promise<unknown>>> = {
    "a put": () => quorate.kv.put("a", ""),
    "a read of a keyspace": () => keyspace.get("a"),
    "a call of a room": () => quorate.keyed(boxes(1)).at("a").call({ content: null }),
    "a search for groups": () => client.groups.callersOf(BOXES),
    "a watch": () =>
      ofGroup!
        .watch(BOXES, () => new Uint8Array(0))
        [Symbol.asyncIterator]()
        .next(),
    "a session": () => ofGroup!.session(),
    "a settlement": () => ofGroup!.settle(request),
    "a settlement by key": () => ofKey.settle(request),
  };
  for (const [name, call] of Object.entries(calls)) {
    const code = await codeOf(call());
    if (code !== "CLOSED" || run.world.nowMs > closedMs + 100) return `${name} has ended with "${code}", or late`;
  }
  const { occupants } = await admin.lock.describe("owned", PATIENT);
  return occupants.length === 0 ? undefined : "a lock outlives its closed client";
};
