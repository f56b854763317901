import assert from "node:assert/strict";
import crypto from "node:crypto";
import { test } from "node:test";
import { promisify } from "node:util";
import { findFailure } from "quorate/sim";

const ONE_RUN = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0 };

test("a process that generates a key gets it, and a warning", async () => {
  for (const generate of [
    () => crypto.generateKeyPairSync("ed25519"),
    () => promisify(crypto.generateKeyPair)("ed25519"),
    () => crypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, true, ["sign"]),
  ]) {
    const lines = [];
    const web = async () => assert.equal((await generate()).privateKey.type, "private");
    const { failure } = await findFailure({ ...ONE_RUN, processes: { web }, print: (line) => lines.push(line) });
    assert.equal(failure, null, failure?.text);
    assert.match(lines.join("\n"), /warning: .*generates a key .* load a fixed key/u, String(generate));
  }
});
