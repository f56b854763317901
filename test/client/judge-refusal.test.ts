import assert from "node:assert/strict";
import { test } from "node:test";
import { judgeRefusal } from "../../packages/client/src/requests/judge-refusal.ts";

const REQUESTS = {
  call: { isInternal: false, hasSession: true, mayBeApplied: false },
  doubtedCall: { isInternal: false, hasSession: true, mayBeApplied: true },
  renewal: { isInternal: true, hasSession: true, mayBeApplied: true },
  read: { isInternal: false, hasSession: false, mayBeApplied: false },
};
const byNode = (code) => ({ code, outcome: "not-applied", settled: false });
const byLog = (code, outcome = "not-applied") => ({ code, outcome, settled: true });

for (const { refusal, ...expected } of [
  { refusal: byNode("NO_LEADER"), call: "resend", doubtedCall: "resend", renewal: "resend", read: "resend" },
  { refusal: byNode("OVERLOADED"), call: "resend", doubtedCall: "resend", renewal: "resend", read: "resend" },
  { refusal: byNode("DENIED"), call: "fail", doubtedCall: "settle", renewal: "fail", read: "fail" },
  { refusal: byNode("DISK_FULL"), call: "fail", doubtedCall: "settle", renewal: "resend", read: "fail" },
  { refusal: byLog("OVERLOADED"), call: "renumber", doubtedCall: "renumber", renewal: "fail", read: "fail" },
  { refusal: byLog("OVERLOADED", "applied"), call: "fail", doubtedCall: "fail", renewal: "fail", read: "fail" },
  { refusal: byLog("SESSION_ENDED"), call: "renumber", doubtedCall: "fail", renewal: "fail", read: "fail" },
  { refusal: byLog("REFUSED"), call: "fail", doubtedCall: "fail", renewal: "fail", read: "fail" },
  { refusal: byLog("FROM_THE_FUTURE"), call: "resend", doubtedCall: "resend", renewal: "resend", read: "resend" },
]) {
  const { code, outcome, settled } = refusal;
  test(`each kind of request reacts as it must to ${code}, ${outcome}, from ${settled ? "the log" : "a node"}`, () => {
    const verdicts = Object.entries(REQUESTS).map(([name, request]) => [name, judgeRefusal(request, refusal)]);
    assert.deepEqual(Object.fromEntries(verdicts), expected);
  });
}
