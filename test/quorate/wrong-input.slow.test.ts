import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Clock, QuorateError } from "@quorate/base";
import { compare, kv, kvMachine, operation } from "@quorate/kv";
import { lock } from "@quorate/lock";
import type { Caller } from "@quorate/machine";
import * as fc from "fast-check";
import { connect, createNode, restoreSnapshot, saveFolders, saveSnapshot, startTestCluster } from "quorate";

/** In a full test run, `quorate` and `@quorate/machine` are built separately, so each has this class. */
function isQuorateError(error: unknown): error is QuorateError {
  return error instanceof Error && error.name === "QuorateError";
}

/** Thrown instead of sending a request, to end a call whose arguments were all valid. */
class Sent extends Error {}

const store = kvMachine().codecs;

/** A caller that sends nothing. Commands and queries of the store must still decode. */
const caller: Caller = {
  call: (machine, command) => {
    if (machine === "kv") store.command.decode(command);
    return Promise.reject(new Sent());
  },
  read: (machine, query) => {
    if (machine === "kv") store.query.decode(query);
    return Promise.reject(new Sent());
  },
  watch: () => ({ [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new Sent()) }) }),
  session: () => Promise.reject(new Sent()),
  settle: () => Promise.reject(new Sent()),
};
const clock: Clock = {
  nowMs: () => 0,
  wallMs: () => 0,
  uptimeMs: () => 0,
  after: () => () => undefined,
  endOfTurn: () => undefined,
};

const hostile = new Proxy(
  {},
  {
    get: (_target, name) => {
      // The generator of this test reads symbols, so only named properties throw.
      if (typeof name === "string") throw new Error("looked at");
      return undefined;
    },
    has: (_target, name) => typeof name === "string",
  },
);
const junk: fc.Arbitrary<unknown> = fc.oneof(
  fc.constantFrom<unknown>(
    ...[undefined, null, true, "", "k", "\ud800", "x".repeat(5_000), NaN, Infinity, -1, -0, 0.5, 2 ** 53, 7, 10n],
    ...[{}, [], [""], ["a", "a"], new Date(0), new Map(), new Uint8Array(3), Symbol("s"), (): number => 1, hostile],
    ...[
      { ttlMs: 0.5 },
      { ttlMs: "1" },
      { key: 1 },
      { prefix: "" },
      { from: "a", end: 3 },
      { limit: -1 },
      { signal: 1 },
    ],
    ...[
      { timeoutMs: NaN },
      { level: "best" },
      { at: 0 },
      { modRevision: 1.5 },
      { tuple: [99] },
      { permits: { take: 2, of: 1 } },
    ],
  ),
  fc.anything(),
);
const listOfJunk = fc.array(junk, { maxLength: 4 });

/**
 * Asserts that a call ends immediately: with a result, with `Sent`, or with an error that names
 * what is wrong.
 */
async function isClear(called: string, run: () => unknown): Promise<void> {
  try {
    const result = run();
    // A watch or a scan starts only when it is iterated.
    if (typeof result === "object" && result !== null && Symbol.asyncIterator in result) {
      for await (const _ of result as AsyncIterable<unknown>) break;
    } else await result;
  } catch (error) {
    if (error instanceof Sent) return;
    assert.ok(isQuorateError(error), `${called} threw ${String(error)}`);
    assert.match(error.code, /^(BAD_OPTION|BAD_COMMAND|TOO_LARGE)$/, error.message);
    assert.equal(error.outcome, "not-applied");
  }
}

function property(target: object, called: string, skipped: readonly string[] = []): Promise<void> {
  const names = Object.keys(target).filter((name) => !skipped.includes(name));
  const methods = target as Record<string, (...given: unknown[]) => unknown>;
  return fc.assert(
    fc.property(fc.constantFrom(...names), listOfJunk, (name, given) =>
      isClear(`${called}.${name}`, () => methods[name]!(...given)),
    ),
    { numRuns: 1_500 },
  );
}

describe("wrong input", () => {
  it("of the store is refused in words, or is a command that the machine understands", () =>
    property(kv(caller), "kv"));

  it("of transactions is refused while they are built", async () => {
    await property(operation, "operation");
    await property(compare, "compare");
    await fc.assert(
      fc.property(listOfJunk, listOfJunk, junk, (when, then, options) =>
        isClear("transaction", () =>
          kv(caller)
            .transaction()
            .when(...(when as []))
            .do(...(then as []))
            .commit(options as object),
        ),
      ),
    );
  });

  it("of the locks is refused in words", () => property(lock(caller, clock), "lock"));

  it("of a client is refused before it connects", async () => {
    const { client, close } = connect("127.0.0.1:1");
    await assert.rejects(client.call("kv", "text" as never), /client.call: command must be a Uint8Array/);
    await assert.rejects(client.read("kv", new Uint8Array(1), { level: "best" } as never), /one of "linearizable"/);
    await close();
  });

  it("of connect is refused at once", async () => {
    for (const endpoint of ["http://a:1", "a", "a:", "a:65536", "a:0", "a b:1", "ws://a:1/x?y", "[::1]", ""]) {
      assert.throws(
        () => connect([endpoint]),
        (error) => isQuorateError(error) && error.code === "BAD_OPTION",
      );
    }
    await fc.assert(fc.property(junk, (given) => isClear("connect", () => connect(given as string).close())));
  });

  it("of functions that start or save something is refused before they touch anything", async () => {
    const functions = { createNode, startTestCluster, saveSnapshot, saveFolders, restoreSnapshot };
    const wrong: readonly unknown[] = [null, 5, "x", [], hostile, { nodes: 0 }, { nodes: 1.5 }, { cluster: "" }];
    for (const [name, run] of Object.entries(functions) as [string, (given: unknown, more: unknown) => unknown][]) {
      for (const given of wrong) {
        await assert.rejects(async () => run(given, given), { code: "BAD_OPTION" }, `${name} ${typeof given}`);
      }
    }
  });
});
