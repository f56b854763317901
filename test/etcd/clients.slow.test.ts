/** Other people's programs against three nodes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { chmodSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { releaseTest } from "../abridged.ts";
import { lacks } from "../deploy/files.ts";
import { BIN, up } from "../quorate/command.ts";
import { bytes, kill, Testbed, text } from "./servers.ts";

/** Debian's packages are for this interpreter. */
const PYTHON = "/usr/bin/python3";

test(
  "etcdctl runs the example of the manual against quorate up --etcd",
  { skip: lacks("etcdctl", "version") },
  async (context) => {
    const bed = new Testbed(context);
    const ports = await freePorts(6);
    const cluster = await up(ports.splice(3), join(bed.folder, "data"), ["--etcd", ports.join()]);
    bed.defer(() => cluster.stop());
    const shell = (script: string) =>
      bed.run("env", [
        `ETCDCTL_ENDPOINTS=127.0.0.1:${ports[0]}`,
        `QUORATE_ENDPOINTS=${cluster.endpoints}`,
        "sh",
        "-ec",
        `exec 2>&1\n${script}`,
      ]);
    const example = /```sh\n([^`]*)/u.exec(
      readFileSync(new URL("../../docs/guide/etcd.md", import.meta.url), "utf8"),
    )![1]!;
    assert.match(
      await shell(example.replace("npx quorate", `node "${BIN}"`)),
      /^OK\nhello\none at a time\n(?:.* is healthy.*\n){3}$/u,
    );
    assert.match(
      await shell(`printf 'value("greeting") = "hello"\n\ndel greeting\n\n\n' | etcdctl txn`),
      /^SUCCESS\s+1\n/u,
    );
    assert.equal(
      (
        await shell(`ETCDCTL_ENDPOINTS=${ports.map((port) => `127.0.0.1:${port}`).join()} etcdctl endpoint status`)
      ).match(/3\.5\.24, [^,]*, true/gu)?.length,
      1,
    );
    await assert.rejects(shell("etcdctl member remove 1"), /quorate member remove/u);
  },
);

releaseTest(
  "Python's etcd3 writes, watches, and takes leases and locks",
  { skip: lacks(PYTHON, "-c", "import etcd3") },
  async (context) => {
    const bed = new Testbed(context);
    const { urls } = await bed.startNodes();
    const program = `
import etcd3, sys
one, two, three = [etcd3.client("127.0.0.1", int(port)) for port in sys.argv[1:]]
events, cancel = one.watch_prefix("a/")
two.put("a/1", "leased", lease=two.lease(5))
print(next(events).value, type(next(events)).__name__)
cancel()
with two.lock("job") as lock:
    print(lock.is_acquired())
three.put("b", "1")
print(one.replace("b", "1", "2"), two.replace("b", "1", "3"), three.get("b")[0], len(list(one.members)))
`;
    const printed = await bed.run(PYTHON, ["-c", program, ...urls.map((url) => new URL(url).port)]);
    assert.equal(printed, "b'leased' DeleteEvent\nTrue\nTrue False b'2' 3\n");
  },
);

releaseTest(
  "Patroni promotes a replica after Quorate's leader and its own primary have died",
  { skip: lacks("patroni", "--version") },
  async (context) => {
    const bed = new Testbed(context);
    const nodes = await bed.startNodes();
    const programs = join("/usr/lib/postgresql", readdirSync("/usr/lib/postgresql").at(-1)!, "bin");
    const idOf = (flag: string) => Number(execFileSync("id", [flag, "postgres"]));
    // Postgres refuses to run as root.
    const user = process.getuid!() === 0 ? { uid: idOf("-u"), gid: idOf("-g") } : {};
    chmodSync(bed.folder, 0o777);
    const start = async (name: string) => {
      const [api, address] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
      const data = join(bed.folder, name);
      const settings = {
        scope: "test",
        name,
        etcd3: { hosts: nodes.urls.map((url) => new URL(url).host) },
        restapi: { listen: api, connect_address: api },
        watchdog: { mode: "off" },
        bootstrap: {
          dcs: { ttl: 20, loop_wait: 1, retry_timeout: 9 },
          initdb: ["no-sync", { auth: "trust" }, { locale: "C" }],
        },
        postgresql: {
          listen: address,
          connect_address: address,
          data_dir: data,
          bin_dir: programs,
          pgpass: `${data}.pgpass`,
          parameters: { unix_socket_directories: "" },
          authentication: { superuser: { username: "postgres" }, replication: { username: "replicator" } },
        },
      };
      writeFileSync(`${data}.yml`, JSON.stringify(settings));
      const patroni = bed.start("patroni", [`${data}.yml`], user);
      bed.defer(() => kill(patroni, "SIGTERM"));
      return {
        sql: (query: string) => bed.run(join(programs, "psql"), ["-XAtc", query, `postgres://postgres@${address}`]),
        untilPrimary: () => bed.until(async () => assert.ok((await fetch(`http://${api}/primary`)).ok)),
        crash: () =>
          kill(patroni).then(() =>
            process.kill(parseInt(readFileSync(join(data, "postmaster.pid"), "utf8")), "SIGQUIT"),
          ),
      };
    };
    const first = await start("first");
    await first.untilPrimary();
    await first.sql("create table notes as select 1 as id");
    const second = await start("second");
    await bed.until(() => second.sql("select * from notes"));
    const { leader } = await bed.connect(nodes.urls[0]!).call("Status", {});
    await nodes.kill(leader);
    const survivor = bed.connect(nodes.urls[leader % 3]!);
    const primary = async () =>
      text((await survivor.call("Range", { key: bytes("/service/test/leader") })).kvs[0]!.value);
    assert.equal(await primary(), "first");
    await first.crash();
    await second.untilPrimary();
    assert.equal(await primary(), "second");
    await bed.until(() => second.sql("insert into notes values (2)"));
    assert.equal(await second.sql("select count(*) from notes"), "2\n");
  },
);

releaseTest(
  "CoreDNS 1.8.4 finds its records through etcd's proxy",
  { skip: lacks("coredns", "-version") },
  async (context) => {
    const bed = new Testbed(context);
    const [{ urls }, [proxyPort, dnsPort]] = await Promise.all([bed.startNodes({ count: 1 }), freePorts(2)]);
    await bed.connect(urls[0]!).call("Put", { key: bytes("/skydns/test/shop"), value: bytes('{"host":"10.1.2.3"}') });
    const page = readFileSync(new URL("../../docs/guide/etcd.md", import.meta.url), "utf8");
    const [program, ...args] = /^etcd grpc-proxy .*/mu
      .exec(page)![0]
      .replace("10.0.0.1:2379", new URL(urls[0]!).host)
      .replace("23790", `${proxyPort}`)
      .split(" ");
    bed.start(program!, args);
    const settings = `test:${dnsPort} {\n bind 127.0.0.1\n etcd {\n  endpoint http://127.0.0.1:${proxyPort}\n }\n}\n`;
    writeFileSync(join(bed.folder, "Corefile"), settings);
    bed.start("coredns", []);
    const resolver = new Resolver({ timeout: 1_000, tries: 1 });
    resolver.setServers([`127.0.0.1:${dnsPort}`]);
    assert.deepEqual(await bed.until(() => resolver.resolve4("shop.test")), ["10.1.2.3"]);
  },
);
