import assert from "node:assert/strict";
import { test } from "node:test";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { HeardProcess } from "../../../packages/log/src/host/heard-process.ts";
import { OwnNotices } from "../../../packages/log/src/host/own-notices.ts";
import { senderOf } from "./fakes.ts";

const createProcess = () => new HeardProcess(senderOf(2), -1, 0, new OwnNotices(), ENGINE_DEFAULTS);

test("a stall longer than the timeout restarts the silence, and lengthens the timeout", () => {
  assert.equal(createProcess().checkSilence(300, 300), true);
  const heard = createProcess();
  assert.equal(heard.checkSilence(301, 301), false);
  assert.deepEqual([heard.heardMs, heard.silentMsMax], [301, 50 + 4 * 251]);
});
