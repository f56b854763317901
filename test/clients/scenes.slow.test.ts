/** Each scene runs for the Go client and the Python client at once, and all share one cluster. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { connect, freePorts, type Quorate, startTestCluster, type TestCluster } from "quorate";
import { formatOwnerUri } from "@quorate/net/node";
import { makeAuthority } from "../../packages/cli/src/security/make-certificates.ts";
import { IS_ABRIDGED, releaseTest } from "../abridged.ts";
import { limitMs } from "../real-time.ts";
import { until } from "../server/embedded-cluster.ts";
import { CLUSTER, startSecured } from "../server/security/cluster.ts";
import { buildDrivers, type Driver, type Outcome, summarize, type Task } from "./drivers.ts";
import { installedExamples } from "./installed-examples.ts";
import { type Language, LANGUAGES, skipWithout } from "./programs.ts";
import { GATEWAY_TIMEOUT, startProxy } from "./proxy.ts";

/** Short enough to wait for its end, and long enough to be renewed on a busy machine. */
const SHORT_TTL_MS = limitMs(1_000);
/** A lock with this TTL is free only if its client has freed it. */
const LONG_TTL_MS = 600_000;
/** A wait of seconds asks the cluster only this often, to save CPU time. */
const POLL_MS = 300;

let cluster: TestCluster;
let q: Quorate;
let drivers: Awaited<ReturnType<typeof buildDrivers>>;

function start(language: Language, lock: string, task: Partial<Task> = {}, variables?: NodeJS.ProcessEnv): Driver {
  const defaults = { endpoints: cluster.endpoints, locks: [lock], ttlMs: LONG_TTL_MS };
  return drivers.start(language, { ...defaults, ...task }, variables);
}

/** Returns the outcome of a request that must not be granted. */
async function attempt(language: Language, lock: string, task: Partial<Task> = {}): Promise<Outcome> {
  await using driver = start(language, lock, task);
  return await driver.next("done");
}

async function forBoth(scene: (language: Language) => Promise<void>): Promise<void> {
  const results = await Promise.allSettled(LANGUAGES.map(scene));
  for (const [index, result] of results.entries())
    if (result.status === "rejected") throw new Error(`in ${LANGUAGES[index]}`, { cause: result.reason });
}

function scene(name: string, body: (language: Language, lock: string) => Promise<void>): void {
  test(name, () => forBoth((language) => body(language, `${language}/ä &/${name}`)));
}

const releaseScene: typeof scene = (name, body) => (IS_ABRIDGED ? undefined : scene(name, body));

function untilWaiting(lock: string, count: number): Promise<void> {
  return until(`${count} wait for ${lock}`, async () => (await q.lock.describe(lock)).waiterCount === count);
}

async function assertFree(lock: string): Promise<void> {
  const { occupantCount, waiterCount } = await q.lock.describe(lock);
  assert.deepEqual({ occupantCount, waiterCount }, { occupantCount: 0, waiterCount: 0 });
}

async function ownerOf(lock: string): Promise<string> {
  return new TextDecoder().decode((await q.lock.describe(lock)).occupants[0]!.value);
}

/** Waits until the holder has had the lock for this much log time, and fails if it loses it. */
function untilHeldFor(lock: string, token: number, heldMs: number): Promise<void> {
  return until(`${lock} was held for ${heldMs} ms`, async () => {
    const { occupants, logTimeMs } = await q.lock.describe(lock);
    assert.deepEqual([occupants[0]?.token, occupants[0]?.state], [token, "held"]);
    await delay(POLL_MS);
    return logTimeMs - occupants[0]!.grantedAtMs >= heldMs;
  });
}

/** Returns the id of the leader, and the endpoints with the leader's first, so that a fault hits the clients. */
async function findLeader(): Promise<{ leader: number; endpoints: string[]; others: string[] }> {
  let leader = 0;
  await until("a node leads", async () => {
    const reports = await Promise.all(cluster.endpoints.map((endpoint) => q.client.status(endpoint)));
    return (leader = reports.find(({ role }) => role === "leader")?.node ?? 0);
  });
  const others = cluster.endpoints.toSpliced(leader - 1, 1);
  return { leader, endpoints: [cluster.endpoints[leader - 1]!, ...others], others };
}

describe("the clients for Go and Python", { skip: skipWithout("go", "python3") }, () => {
  before(async () => {
    [cluster, drivers] = await Promise.all([startTestCluster({ groups: 1 }), buildDrivers()]);
    q = connect(cluster.endpoints);
    await q.kv.put("ready", "", { timeoutMs: limitMs(30_000) });
  });
  after(async () => {
    await q.close();
    await cluster.stop();
    drivers.remove();
  });

  scene("several locks exclude others until the work ends, even if it fails", async (language, lock) => {
    const other = `${lock}/2`;
    await using holder = start(language, lock, { locks: [lock, other] });
    const { token } = await holder.next("held");
    assert.deepEqual([await q.lock.validate(lock, token), await q.lock.validate(other, token)], [true, true]);
    assert.equal(await ownerOf(lock), `${hostname()}:${holder.pid}`);
    for (const timeoutMs of [0, limitMs(500)])
      assert.equal(summarize(await attempt(language, other, { timeoutMs })), "busy DEADLINE lock-busy");
    holder.send("fail");
    assert.deepEqual(await holder.next("done"), { kind: "failed", hasErrorOfWork: true });
    await assertFree(lock);
    await assertFree(other);
  });

  scene("shared locks and permits admit others", async (language, lock) => {
    await using reader = start(language, lock, { shared: true });
    await reader.next("held");
    await using _second = await q.lock.acquire(lock, { shared: true });
    assert.equal(summarize(await reader.finish()), "ok");

    const pool = `${lock}/pool`;
    await using user = start(language, pool, { permits: { take: 2, of: 3 } });
    await user.next("held");
    assert.equal(await q.lock.tryAcquire(pool, { permits: { take: 2, of: 3 } }), null);
    await using _last = await q.lock.acquire(pool, { permits: { take: 1, of: 3 } });
    assert.equal(summarize(await user.finish()), "ok");
  });

  releaseScene("bad input fails at once, and says what is wrong", async (language, lock) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-tls-"));
    writeFileSync(join(folder.path, "ca.crt"), (await makeAuthority("any")).cert);
    const cases: { task: Partial<Task>; message: RegExp }[] = [
      { task: { ttlMs: 5 }, message: /ttlMs/u },
      { task: { timeoutMs: -1 }, message: /timeout must/iu },
      { task: { endpoints: [] }, message: /is empty/u },
      { task: { endpoints: ["http://ann:secret@127.0.0.1:1"] }, message: /Endpoint 1 must be host:port/u },
      { task: { tls: folder.path }, message: /Endpoint 1 is not encrypted/u },
      { task: { token: "secret\nsecret" }, message: /token is blank or malformed/u },
      { task: { endpoints: ["127.0.0.1:1"], tls: "no-such-folder" }, message: /no-such-folder.*ca\.crt/u },
    ];
    for (const { task, message } of cases) {
      const outcome = await attempt(language, lock, task);
      assert.equal(summarize(outcome), "failed BAD_OPTION");
      assert.match(outcome.message, message);
      assert.doesNotMatch(outcome.message, /secret/u);
    }
  });

  scene("a revoked lock tells the work, and is freed when that returns", async (language, lock) => {
    await using holder = start(language, lock, { ttlMs: 2 * SHORT_TTL_MS, delayMs: 60_000 });
    const { token } = await holder.next("held");
    await q.lock.forceRelease(lock, { token, reason: "a test" });
    holder.send("await-loss");
    assert.equal(summarize(await holder.next("lost")), "lost LOCK_LOST lock-revoked");
    assert.equal((await q.lock.describe(lock)).occupantCount, 1);
    assert.equal(summarize(await holder.finish()), "lost LOCK_LOST lock-revoked");
  });

  releaseScene("a lease that has ended between two renewals is reported by the release", async (language, lock) => {
    await using proxy = await startProxy(cluster.endpoints[0]!, ({ operation, forward }) =>
      operation === "release" ? { status: 200, body: '{"released": false}' } : forward(),
    );
    // After a stall of this machine, the client has sent a second copy, and so must not trust the reply.
    await until("a release with a single copy reports the loss", async () => {
      await using holder = start(language, lock, { endpoints: [proxy.endpoint], shared: true });
      await holder.next("held");
      holder.send("fail");
      const outcome = await holder.next("done");
      assert.equal(outcome.hasErrorOfWork, true);
      return summarize(outcome) === "lost LOCK_LOST lease-ended";
    });
  });

  scene("the work is told before the lease ends, although the renewals hang", async (language, lock) => {
    let renewals = 0;
    await using proxy = await startProxy(cluster.endpoints[0]!, ({ operation, forward }) => {
      if (operation !== "extend") return forward();
      return ++renewals === 1 ? { status: 502, body: "" } : null;
    });
    await using holder = start(language, lock, { endpoints: [proxy.endpoint], ttlMs: 2 * SHORT_TTL_MS });
    const { token } = await holder.next("held");
    holder.send("await-loss");
    const loss = await holder.next("lost");
    assert.equal(await q.lock.validate(lock, token), true);
    assert.deepEqual([summarize(loss), loss.causeCode], ["lost LOCK_LOST lock-not-confirmed", "NO_REPLICA"]);
    assert.match(loss.message, /status 502|timed out/u);
    assert.equal(summarize(await holder.finish()), "lost LOCK_LOST lock-not-confirmed");
    for (const { fields } of proxy.passages) assert.ok(!holder.output.includes(fields.id ?? fields.requestId!));
  });

  scene("a holder that was paused knows of its loss at its first check", async (language, lock) => {
    await using holder = start(language, lock, { ttlMs: SHORT_TTL_MS, delayMs: 1 });
    await holder.next("held");
    holder.send("pause");
    await using _next = await q.lock.acquire(lock, { timeoutMs: limitMs(30_000) });
    holder.signal("SIGCONT");
    assert.deepEqual(await holder.next("checked"), { isHeld: false });
    assert.equal(summarize(await holder.finish()), "lost LOCK_LOST lock-not-confirmed");
  });

  scene("a grant with little time left is extended before the work begins", async (language, lock) => {
    await using proxy = await startProxy(cluster.endpoints[0]!, async ({ operation, forward }) => {
      const { status, body } = await forward();
      return { status, body: operation === "acquire" ? body.replace(/"validMs":\d+/u, '"validMs":60000') : body };
    });
    await using holder = start(language, lock, { endpoints: [proxy.endpoint] });
    assert.ok((await holder.next("held")).remainingMs > LONG_TTL_MS / 2);
  });

  scene("a grant that arrives after its end is not used, and the client asks anew", async (language, lock) => {
    let firstId: string | undefined;
    let lateToken = 0;
    await using proxy = await startProxy(cluster.endpoints[0]!, async ({ fields, forward }) => {
      if (firstId !== undefined) return fields.requestId === firstId ? null : forward();
      firstId = fields.requestId;
      const grant = await forward();
      lateToken = (JSON.parse(grant.body) as { token: number }).token;
      await until("the lease has expired", async () => !(await q.lock.validate(lock, lateToken)));
      return grant;
    });
    await using holder = start(language, lock, { endpoints: [proxy.endpoint], ttlMs: SHORT_TTL_MS, delayMs: 1 });
    assert.ok((await holder.next("held")).token > lateToken);
    assert.equal(summarize(await holder.finish()), "ok");
  });

  scene("a waiter keeps its place behind a proxy that refuses and cuts requests", async (language, lock) => {
    const refusal = (code: string): string => JSON.stringify({ code, outcome: "not-applied", message: "Later." });
    const firstAnswers = [
      { status: 429, body: refusal("OVERLOADED") },
      { status: 503, body: refusal("NOT_FORMED") },
      { status: 200, body: "<html>Welcome</html>" },
    ];
    let cuts = 0;
    await using proxy = await startProxy(cluster.endpoints[0]!, async ({ forward, disconnected }) => {
      const answer =
        firstAnswers.shift() ?? (await forward(AbortSignal.any([disconnected, AbortSignal.timeout(limitMs(750))])));
      if (answer === GATEWAY_TIMEOUT) cuts += 1;
      return answer;
    });
    const held = await q.lock.acquire(lock);
    await using first = start(language, lock, { endpoints: [proxy.endpoint] });
    await untilWaiting(lock, 1);
    const second = q.lock.acquire(lock, { timeoutMs: 0 });
    await untilWaiting(lock, 2);
    await until("the proxy has cut several copies", () => cuts >= 5);
    await held.release();
    await first.next("held");
    assert.equal(summarize(await first.finish()), "ok");
    await (await second).release();
  });

  scene("a wait that is given up is withdrawn, although a proxy hides the disconnect", async (language, lock) => {
    await using proxy = await startProxy(cluster.endpoints[0]!, async ({ operation, forward }) => {
      const answer = await forward();
      return operation === "acquire" ? null : answer;
    });
    const endpoints = [proxy.endpoint];
    const held = await q.lock.acquire(lock);
    await using waiter = start(language, lock, { endpoints });
    await untilWaiting(lock, 1);
    waiter.signal("SIGINT");
    assert.equal((await waiter.next("done")).kind, "interrupted");
    await held.release();
    await assertFree(lock);

    // This request is granted, but never learns of it.
    const outcome = await attempt(language, lock, { endpoints, timeoutMs: 100 });
    assert.equal(summarize(outcome), "failed DEADLINE lock-unanswered");
    await assertFree(lock);
  });

  releaseScene("an unreachable cluster is named with the error of its connection", async (language, lock) => {
    const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
    const outcome = await attempt(language, lock, { endpoints: [endpoint], timeoutMs: 1 });
    assert.deepEqual([summarize(outcome), outcome.causeCode], ["failed DEADLINE lock-unanswered", "NO_REPLICA"]);
    assert.match(outcome.message, new RegExp(`${endpoint}: .*connection refused`, "iu"));
  });

  scene("a token goes neither where a redirect points, nor to the proxy of the environment", async (language, lock) => {
    await using elsewhere = await startProxy(cluster.endpoints[0]!, ({ forward }) => forward());
    const url = `http://${elsewhere.endpoint}`;
    const redirect = { status: 307, body: "", headers: { location: `${url}/v1/lock/acquire` } };
    await using proxy = await startProxy(cluster.endpoints[0]!, () => redirect);
    const variables = { http_proxy: url, HTTP_PROXY: url, no_proxy: "", NO_PROXY: "" };
    await using driver = start(language, lock, { endpoints: [proxy.endpoint], token: "secret" }, variables);
    const outcome = await driver.next("done");
    assert.equal(summarize(outcome), "failed NO_REPLICA");
    assert.match(outcome.message, /status 307/u);
    assert.deepEqual(elsewhere.passages, []);
  });

  scene("an observer sees each holder, and does not poll", async (language, lock) => {
    await using proxy = await startProxy(cluster.endpoints[0]!, ({ forward, disconnected }) => forward(disconnected));
    await using observer = start(language, lock, { endpoints: [proxy.endpoint], observe: true });
    assert.deepEqual(await observer.next("holder"), { owner: "", token: 0 });
    await using holder = start(language, lock, { owner: "ann", ttlMs: SHORT_TTL_MS });
    const { token } = await holder.next("held");
    assert.deepEqual(await observer.next("holder"), { owner: "ann", token });
    const requests = proxy.count("describe");
    await untilHeldFor(lock, token, 1.5 * SHORT_TTL_MS);
    assert.ok(proxy.count("describe") - requests <= 5, "only the overlapping copies of one wait");
    assert.equal(summarize(await holder.finish()), "ok");
    assert.deepEqual(await observer.next("holder"), { owner: "", token: 0 });
  });

  test("the child of a fork uses the Python client, and leaves the lease of its parent alone", async () => {
    await using driver = start("python", "fork", { ttlMs: SHORT_TTL_MS });
    const { token } = await driver.next("held");
    driver.send("fork");
    assert.equal(summarize(await driver.next("lost")), "lost LOCK_LOST lease-inherited");
    const child = await driver.next("held");
    assert.equal(await ownerOf("fork/child"), `${hostname()}:${child.pid}`);
    await untilHeldFor("fork/child", child.token, 1.5 * SHORT_TTL_MS);
    driver.send("return");
    assert.equal(summarize(await driver.next("done")), "lost LOCK_LOST lease-inherited");
    await assertFree("fork/child");
    assert.equal(await q.lock.validate("fork", token), true);
    assert.equal(summarize(await driver.finish()), "ok");
  });

  test("with TLS, a certificate or a token admits a client, and a wrong one is named", async (context) => {
    const secured = await startSecured(1);
    context.after(() => secured.stop());
    const { endpoints, trustOnly } = secured;
    const uri = formatOwnerUri(CLUSTER, { client: "ann" });
    const token = secured.addToken("jobs", { lock: ["jobs/"] });
    const certified = await secured.certify("client", uri);
    const distrusting = await secured.certify("distrusting", uri, { trusted: await makeAuthority("other") });
    const [closedPort] = await freePorts(1);
    await until("the node has the token", async () => {
      const outcome = await attempt("go", "mail", { endpoints, tls: trustOnly, token });
      return outcome.message.includes("--lock");
    });
    await forBoth(async (language) => {
      const lock = `jobs/${language}`;
      for (const credentials of [{ tls: certified }, { tls: trustOnly, token: `${token}\n` }]) {
        await using holder = start(language, lock, { endpoints, ...credentials });
        await holder.next("held");
        assert.equal(summarize(await holder.finish()), "ok");
        assert.ok(!holder.output.includes(token));
      }
      assert.equal(summarize(await attempt(language, lock, { endpoints, tls: trustOnly })), "failed DENIED");
      const withDeadNode = [`127.0.0.1:${closedPort}`, ...endpoints];
      const outcome = await attempt(language, lock, { endpoints: withDeadNode, tls: distrusting });
      assert.equal(summarize(outcome), "failed NO_REPLICA");
      assert.match(outcome.message, /unknown authority|certificate verify failed/u);
    });
  });

  test("a frozen leader costs no holder its lock, no waiter its place, and no observer its news", async () => {
    const { leader, endpoints, others } = await findLeader();
    const ttlMs = limitMs(4_000);
    await using stack = new AsyncDisposableStack();
    const parts = [];
    for (const language of LANGUAGES) {
      const lock = `${language}/frozen`;
      const holder = stack.use(start(language, lock, { endpoints, ttlMs }));
      const { token } = await holder.next("held");
      const waiter = stack.use(start(language, lock, { endpoints, owner: "first" }));
      await untilWaiting(lock, 1);
      stack.use(start(language, lock, { endpoints: others, owner: "second" }));
      await untilWaiting(lock, 2);
      const observer = stack.use(start(language, lock, { endpoints, observe: true }));
      await observer.next("holder");
      parts.push({ lock, holder, token, waiter, observer });
    }
    const { logTimeMs: frozenAtMs } = await q.lock.describe(parts[0]!.lock);
    process.kill(cluster.pid(leader), "SIGSTOP");
    stack.defer(() => void process.kill(cluster.pid(leader), "SIGCONT"));
    // The frozen node's session, and with it the copies that wait there, ends after 5 s.
    await until("the leases of before have ended", async () => {
      const { logTimeMs } = await q.lock.describe("any", { timeoutMs: limitMs(30_000) });
      await delay(POLL_MS);
      return logTimeMs > frozenAtMs + Math.max(ttlMs, 6_000);
    });
    for (const { holder, token, waiter, observer } of parts) {
      assert.equal(summarize(await holder.finish()), "ok");
      const next = await waiter.next("held");
      assert.ok(next.token > token);
      assert.deepEqual(await observer.next("holder"), { owner: "first", token: next.token });
    }
  });

  releaseTest("a wait of a minute keeps its place while its first node freezes, and then dies", async () => {
    const { leader, endpoints } = await findLeader();
    await using stack = new AsyncDisposableStack();
    const lockOf = (language: Language): string => `${language}/long`;
    const held = await q.lock.lease(LANGUAGES.map(lockOf), { ttlMs: LONG_TTL_MS });
    const waiters = LANGUAGES.map((each) => stack.use(start(each, lockOf(each), { endpoints, ttlMs: SHORT_TTL_MS })));
    for (const language of LANGUAGES) await untilWaiting(lockOf(language), 1);
    const findPlaces = (): Promise<(number | undefined)[]> =>
      Promise.all(LANGUAGES.map(async (each) => (await q.lock.describe(lockOf(each))).waiters[0]?.queuedAtMs));
    const places = await findPlaces();
    const untilWaitedFor = async (ms: number): Promise<void> =>
      untilHeldFor(
        "go/long",
        held.token,
        places[0]! - (await q.lock.describe("go/long")).occupants[0]!.grantedAtMs + ms,
      );
    // By then the node has a second copy, and the first copies at the others are about to end.
    await untilWaitedFor(13_000);
    process.kill(cluster.pid(leader), "SIGSTOP");
    try {
      for (const ms of [28_000, 43_000]) await untilWaitedFor(ms);
    } finally {
      await cluster.kill(leader);
    }
    await untilWaitedFor(60_000);
    await cluster.start(leader);
    assert.deepEqual(await findPlaces(), places);
    await q.lock.release(held.id);
    for (const waiter of waiters) {
      await waiter.next("held");
      assert.equal(summarize(await waiter.finish()), "ok");
    }
  });

  test("installed as its README says, each client holds a lock for ten TTLs while the leader is killed", async () => {
    const { leader, endpoints } = await findLeader();
    await using examples = await installedExamples(endpoints, limitMs(1_500));
    const ended = Promise.all(LANGUAGES.map((language) => examples.run(language)));
    const tokens: number[] = [];
    for (const language of LANGUAGES) {
      const findHolder = async () => (await q.lock.describe(language)).occupants[0];
      await Promise.race([ended, until(`${language} holds its lock`, findHolder)]);
      tokens.push((await findHolder())!.token);
    }
    await cluster.kill(leader);
    assert.deepEqual(
      await ended,
      tokens.map((token) => `fencing token: ${token}\n`),
    );
    for (const language of LANGUAGES) await assertFree(language);
  });
});
