import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { GuardedStore } from "../../../packages/sdk/src/stores/local/guarded-store.ts";
import { ReplicaState } from "../../../packages/sdk/src/stores/local/replica-state.ts";
import { listStore } from "./list-store.ts";

const CHANGES = {
  apply: (store) => store.apply([{ index: 1, revision: 1, link: 0, tag: "", bytes: encodeCbor("a") }], () => null),
  load: (store) => store.load("1@1", 0, (async function* () {})()),
};

for (const { what, change, steps } of [
  { what: "before its check", change: "apply", steps: [] },
  { what: "while it loads", change: "apply", steps: ["following", "loading"] },
  { what: "while it awaits a seed", change: "apply", steps: ["following", "awaiting-seed"] },
  { what: "after its end", change: "apply", steps: ["following", "end"] },
  { what: "while it follows", change: "load", steps: ["following", "check"] },
  { what: "with only an earlier check", change: "load", steps: ["following", "check", "loading"] },
]) {
  test(`a replica cannot ${change} ${what}`, async () => {
    const stop = new AbortController();
    const [state, store] = [new ReplicaState(stop.signal), listStore()];
    const guarded = new GuardedStore("db", store);
    guarded.obey(state);
    for (const step of steps) {
      if (step === "end") stop.abort();
      else if (step === "check") state.noteChecked("");
      else state.enter(step);
    }
    await assert.rejects(async () => CHANGES[change](guarded), /a store (?:applies|loads) only/u);
    assert.deepEqual(store.disk, { position: "", list: [] });
  });
}
