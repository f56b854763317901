import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { makeAuthority, makeCertificate } from "../../../packages/cli/src/security/make-certificates.ts";
import { createExpiryDial } from "../../../packages/server/src/security/expiry-dial.ts";
import { TestClock } from "../../test-clock.ts";

const DAY_MS = 86_400_000;

test("a client warns daily from two weeks before its certificate expires, and a refusal names the expiry", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-expiry-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const authority = await makeAuthority("shop");
  const issue = async (days: number): Promise<void> => {
    const subject = { name: "web", uri: "quorate://shop/client/web", hosts: [], days };
    const { cert, key } = await makeCertificate(authority, subject);
    for (const [name, text] of Object.entries({ "ca.crt": authority.cert, "tls.crt": cert, "tls.key": key }))
      writeFileSync(join(folder, name), text);
  };
  await issue(15);
  const clock = new TestClock();
  const startMs = Date.now() - clock.nowMs();
  clock.wallMs = () => startMs + clock.nowMs();
  const warnings: string[] = [];
  let [node, why] = [null, ""];
  const dial = createExpiryDial(
    (_, events) => void (node = events),
    folder,
    clock,
    (text) => warnings.push(text),
  );
  const connect = () => dial("wss://node", { opened: () => undefined, closed: (end) => (why = end.why) });
  const refuse = (): string => (node.closed({ code: "DENIED", why: "refused" }), why);

  connect();
  node.opened({});
  await clock.pass(0.9 * DAY_MS);
  assert.deepEqual(warnings, []);
  await clock.pass(1.5 * DAY_MS);
  assert.equal(warnings.length, 2);
  assert.match(warnings[0], /tls\.crt expires at/);
  assert.equal(refuse(), "refused");

  await clock.pass(13 * DAY_MS);
  connect();
  assert.match(refuse(), /tls\.crt expired at .* --renew/);

  await issue(100);
  connect();
  node.opened({});
  await clock.settle();
  assert.equal(warnings.length, 2);
});
