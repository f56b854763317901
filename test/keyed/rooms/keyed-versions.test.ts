import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { keyed, type KeyedOutdatedAnswer } from "@quorate/keyed";
import { compose, fromReducer } from "@quorate/machine";
import { keyed as keyedOfOtherCopy } from "quorate";
import { restored } from "../../machine/log-of-machines.ts";
import { OneReducer } from "../../machine/one-reducer.ts";

type Wallet = number | null | { readonly sum: unknown; readonly currency?: string };

const sumOf = (state: Wallet) => (typeof state === "number" ? state : state!.sum) as number;
const toObject = (sum: Wallet) => ({ sum });

/** Wallets are numbers in version 1, and objects from version 2 on. */
function release(
  version: number,
  versionMin: number,
  initial: Wallet,
  upgrade?: (state: Wallet, to: number) => Wallet,
) {
  return fromReducer<Wallet, number, number>({
    name: "wallets",
    version,
    versionMin,
    versionFor: () => 1,
    initial,
    apply: (state, add, at) => [
      at.version >= 2 ? { sum: sumOf(state) + add } : (state as number) + add,
      sumOf(state) + add,
    ],
    ...(upgrade === undefined ? {} : { upgrade }),
  });
}

function install(wallets: OneReducer, next: ReturnType<typeof release>): readonly string[] {
  const definition = keyed(next);
  wallets.log.composite = restored(compose([definition]), wallets.image());
  return definition.keyMemory!.takeWarnings();
}

/** Returns a log in which version 2 is in force, and whose wallets "cold" and "warm" are of version 1. */
function upgraded(second = release(2, 1, { sum: 0 }, toObject), logVersion = 3): OneReducer {
  const wallets = new OneReducer(release(1, 1, 100), { isKeyed: true, logVersion });
  for (const key of ["cold", "warm"]) wallets.call(900, key);
  install(wallets, second);
  wallets.activate("wallets", 2);
  return wallets;
}

function outdated(wallets: OneReducer, after = "", limit = 10): KeyedOutdatedAnswer {
  const query = encodeCbor({ kind: "outdated", after, limit });
  return decodeCbor(wallets.log.composite.query("wallets", query)) as KeyedOutdatedAnswer;
}

test("new keys begin with the initial state of the version in force, also on a replica of a later release", () => {
  const wallets = upgraded();
  assert.deepEqual([wallets.read("new"), wallets.read("cold")], [{ sum: 0 }, { sum: 1000 }]);

  const later = new OneReducer(release(1, 1, 100), { isKeyed: true });
  install(later, release(2, 1, { sum: 0 }, toObject));
  const activation = later.log.composite.activation("wallets", 2);
  install(
    later,
    release(3, 1, { sum: 7 }, (state, to) => (to === 2 ? toObject(state) : state)),
  );
  later.log.composite.activation = () => activation;
  later.activate("wallets", 2);
  assert.deepEqual(later.read("new"), { sum: 0 });
});

test("an upgrade that throws for the initial state of a version in between fails before it is proposed", () => {
  const wallets = new OneReducer(release(1, 1, 100), { isKeyed: true });
  install(
    wallets,
    release(3, 1, { sum: 0 }, (state, to) => (to === 2 ? assert.fail("a mistake") : state)),
  );
  for (const version of [2, 3]) assert.throws(() => wallets.log.composite.activation("wallets", version), /a mistake/);
});

test("while the log has members of the last Quorate, an upgrade does what they do", () => {
  const wallets = upgraded(undefined, 2);
  assert.deepEqual(wallets.read("new"), { sum: 100 });
  assert.match(String(wallets.call({ convert: ["cold"] }, "")), /^BAD_COMMAND/);
  // Nothing was recorded, so a release without `upgrade` may be right.
  assert.match(install(wallets, release(2, 2, { sum: 0 })).join(), /stored in a version below 2.*upgrade convert/);
});

test("a watcher of a key gets its state in the new version", () => {
  const wallets = new OneReducer(release(1, 1, 100), { isKeyed: true });
  install(wallets, release(2, 1, { sum: 0 }, toObject));
  let wakes = 0;
  const watcher = wallets.log.composite.watch("wallets", encodeCbor("new"), () => wakes++);
  assert.deepEqual(watcher.pull(100).map(decodeCbor), [100]);
  wallets.activate("wallets", 2);
  assert.deepEqual([wakes, watcher.pull(100).map(decodeCbor)], [1, [{ sum: 0 }]]);
});

const LOST: [string, ReturnType<typeof release>][] = [
  ["has no upgrade", release(2, 2, { sum: 0 })],
  [
    "has only the step to its own version",
    release(3, 2, { sum: 0 }, (state) => ({ ...(state as { sum: number }), currency: "EUR" })),
  ],
  ["passes old states through", release(3, 2, { sum: 0 }, (state) => state)],
  ["throws for old states", release(3, 2, { sum: 0 }, () => assert.fail())],
];
for (const [what, next] of LOST) {
  test(`a release that ${what} is refused until all keys are converted`, () => {
    const wallets = upgraded();
    wallets.call(0, "warm");
    assert.throws(() => install(wallets, next), { code: "LOG_OLDER", message: /1 keys of machine "wallets".*convert/ });
    assert.deepEqual(wallets.call({ convert: ["cold"] }, ""), []);
    assert.deepEqual([install(wallets, next), wallets.call(5, "cold")], [[], 1005]);
  });
}

test("the refusal of a machine from another copy of the package is not taken for damage", () => {
  const next = keyedOfOtherCopy(release(2, 2, { sum: 0 }));
  assert.throws(() => restored(compose([next]), upgraded().image()), { code: "LOG_OLDER" });
});

test("a lost step is noticed even if it leaves the initial state as it is", () => {
  const wallets = upgraded(release(2, 1, 100, (state) => (state === 100 ? state : toObject(state))));
  assert.throws(
    () =>
      install(
        wallets,
        release(3, 2, 100, (state) => state),
      ),
    { code: "LOG_OLDER" },
  );
});

test("a release may drop an old version if it keeps the step, or never had one; one that keeps the version may correct it", () => {
  for (const [second, next, state] of [
    [undefined, release(2, 2, { sum: 0 }, toObject), { sum: 1000 }],
    [release(2, 1, 0), release(2, 2, 0), 1000],
    [release(2, 1, 0, () => null), release(2, 1, 0, toObject), { sum: 1000 }],
  ] as const) {
    const wallets = upgraded(second);
    assert.deepEqual([install(wallets, next), wallets.read("cold")], [[], state]);
  }
});

test("keys are counted by version, listed in pages, and converted unless their upgrade throws", () => {
  const wallets = new OneReducer(release(1, 1, 0), { isKeyed: true });
  for (const [index, key] of ["a", "b", "c", "d"].entries()) wallets.call(index + 1, key);
  install(
    wallets,
    release(2, 1, { sum: 0 }, (sum) => (sum === 3 ? assert.fail() : { sum })),
  );
  wallets.activate("wallets", 2);
  wallets.call(0, "b");
  wallets.read("a");
  const counts = [
    [1, 3],
    [2, 1],
  ];
  assert.deepEqual(outdated(wallets, "", 2), { kind: "outdated", version: 2, counts, keys: ["a", "c"], next: "c" });
  assert.deepEqual(outdated(wallets, "c", 2), { kind: "outdated", version: 2, counts, keys: ["d"], next: null });
  assert.deepEqual(wallets.call({ convert: ["a", "a", "b", "c", "d", "absent"] }, ""), ["c"]);
  assert.deepEqual([outdated(wallets).keys, wallets.read("a"), wallets.read("d")], [["c"], { sum: 1 }, { sum: 4 }]);
  assert.match(String(wallets.call(5, "")), /^BAD_COMMAND: .*empty text/);
});
