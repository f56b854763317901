import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { fromReducer } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import { type LoadTools, findFailure } from "@quorate/sim";

type Command = "open" | "close" | "write" | "look";
const COMMANDS: readonly Command[] = ["write", "look", "open", "look", "write", "close", "look"];

/** A file that may be written only while it is open. Its bug: closing it three times opens it. */
const file = fromReducer<{ open: boolean; closed: number; written: number }, Command, string>({
  name: "file",
  version: 1,
  initial: { open: false, closed: 0, written: 0 },
  apply: (state, command) => {
    if (command === "open") return [{ ...state, open: true, closed: 0 }, "opened"];
    if (command === "close") return [{ ...state, open: state.closed >= 2, closed: state.closed + 1 }, "closed"];
    if (command === "look" || !state.open) return [state, state.open ? "open" : "not open"];
    return [{ ...state, written: state.written + 1 }, state.closed > 0 ? "written to a closed file" : "written"];
  },
});

test("a failure that needs four calls is shrunk to four calls", async () => {
  const client = async (q: Quorate, { sleep, random, isLoaded, violated }: LoadTools) => {
    for (let count = 1; isLoaded(); count++) {
      await sleep(200 * random(count));
      const command = COMMANDS[Math.floor(COMMANDS.length * random(1000 + count))]!;
      const result = await q
        .machine(file)
        .call(command)
        .catch((error: unknown) => {
          if (!(error instanceof QuorateError)) throw error;
        });
      if (result === "written to a closed file") violated("a closed file was written to");
    }
  };
  const clients = [client, client, client];
  const { failure } = await findFailure({
    machines: [file],
    clients,
    faults: ["kill", "slow-link"],
    seconds: 10,
    shrinkSeconds: Infinity,
  });
  assert.equal(failure?.witness, "a closed file was written to");
  const calls = failure.calls.map((line) => /file\.call\("(\w+)"\)/u.exec(line)?.[1] ?? line);
  // Clients call concurrently, so the write may be sent before a close that is applied first.
  assert.deepEqual(calls.toSorted(), ["close", "close", "close", "write"]);
  assert.ok(
    failure.shrinkLog.some((line) => /^calls: \d+ → 4$/u.test(line)),
    failure.shrinkLog.join("\n"),
  );
});

test("a client program may end early, and a fault may then kill its process", async () => {
  const { failure } = await findFailure({
    machines: [file],
    clients: [async () => undefined],
    faults: ["client-kill"],
    seconds: 3,
    nodes: 3,
    seeds: 3,
  });
  assert.equal(failure, null, failure?.witness);
});
