import assert from "node:assert/strict";
import { test } from "node:test";
import { StrayFrames } from "../../../sim/src/world/stray-frames.ts";

function setUp() {
  const frames = new StrayFrames();
  const sent = [];
  const send = (name, kind, life = 1) => {
    const parts = [{ group: 1, sender: { life }, message: { kind } }];
    const leave = () => sent.push(name);
    frames.remember(1, 2, parts, leave);
    frames.sendUnlessWithheld(1, 2, parts, leave);
  };
  const withhold = (kind) => frames.withhold((_from, _to, [{ message }]) => message.kind === kind);
  return { frames, sent, send, withhold };
}

test("withheld frames leave in order once no fault withholds them, and others overtake them", () => {
  const { sent, send, withhold } = setUp();
  const releases = [withhold("accept"), withhold("accept")];
  send("first", "accept");
  send("second", "accept");
  send("other", "heartbeat");
  releases[0]();
  assert.deepEqual(sent, ["other"]);
  releases[1]();
  assert.deepEqual(sent, ["other", "first", "second"]);
});

test("the first or latest frame of each kind is repeated, unless it is withheld or its process was replaced", () => {
  const { frames, sent, send, withhold } = setUp();
  send("of the old process", "prepare");
  send("first", "fetch", 2);
  send("latest", "fetch", 2);
  withhold("accept");
  send("withheld", "accept", 2);
  sent.length = 0;
  frames.repeat("latest");
  frames.repeat("first");
  assert.deepEqual(sent, ["latest", "first"]);
});
