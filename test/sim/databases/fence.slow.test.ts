/** Each attempt aims at a listener or a folder of this test, which must notice nothing. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { findFailure, startPostgres, startRedis } from "quorate/sim";
import { CALM, connectRedis, lacksPostgres, lacksRedis, query, runOnce, sleep } from "./servers.ts";

const SOCKET_NAME = ".s.PGSQL.5432";

describe("a simulated database", { skip: lacksPostgres || lacksRedis }, () => {
  let connections = 0;
  const [tcp, unix] = [0, 1].map(() => createServer((socket) => ((connections += 1), socket.destroy())));
  let folder: string, port: number, postgres, redis;
  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "quorate-fence-"));
    await once(tcp!.listen(0, "127.0.0.1"), "listening");
    await once(unix!.listen(join(folder, SOCKET_NAME)), "listening");
    // As root, Postgres runs as another user.
    for (const path of [folder, join(folder, SOCKET_NAME)]) chmodSync(path, 0o777);
    port = (tcp!.address() as AddressInfo).port;
    postgres = await startPostgres({
      setUp: (url) =>
        query('CREATE EXTENSION dblink; CREATE EXTENSION postgres_fdw; CREATE EXTENSION "uuid-ossp"', url),
    });
    redis = await startRedis();
  });
  after(async () => {
    for (const listener of [tcp!, unix!]) listener.close();
    await Promise.all([postgres.stop(), redis.stop()]);
    rmSync(folder, { recursive: true });
  });

  function assertUntouched(): void {
    assert.deepEqual({ connections, files: readdirSync(folder) }, { connections: 0, files: [SOCKET_NAME] });
  }

  async function assertRefused(db, attempt: () => Promise<unknown>, verb: string): Promise<void> {
    const client = () => attempt().then(() => sleep(2000));
    const { failure } = await findFailure({ ...CALM, processes: { db }, clients: [client] });
    assert.equal(failure?.invariant, "X1", failure?.text);
    assert.match(failure.witness, new RegExp(`"db" has tried to ${verb}`, "u"));
    assertUntouched();
  }

  test("makes ids with uuid-ossp, although its library first asks a daemon of the real machine", async () => {
    let version;
    const client = async () =>
      void ([{ version }] = await query("SELECT substr(uuid_generate_v1()::text, 15, 1) AS version"));
    const { failure } = await findFailure({ ...CALM, processes: { db: postgres }, clients: [client] });
    assert.deepEqual([failure?.text, version], [undefined, "1"]);
  });

  const remote = (): string => `host=127.0.0.1 port=${port}`;
  for (const { what, sql, verb } of [
    { what: "dblink", sql: () => `SELECT dblink_connect('${remote()}')`, verb: "connect to 127.0.0.1:" },
    { what: "a Unix socket", sql: () => `SELECT dblink_connect('host=${folder}')`, verb: "connect to /" },
    {
      what: "a foreign table",
      sql: () => `
        CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host 'localhost', port '${port}');
        CREATE USER MAPPING FOR postgres SERVER other; CREATE FOREIGN TABLE far (n int) SERVER other; TABLE far`,
      verb: "connect to 127.0.0.1:",
    },
    {
      what: "a subscription",
      sql: () => `CREATE SUBSCRIPTION s CONNECTION '${remote()}' PUBLICATION p`,
      verb: "connect",
    },
    { what: "COPY to a file", sql: () => `COPY (SELECT 1) TO '${folder}/out'`, verb: "write to /.*/out" },
    { what: "COPY to a program", sql: () => `COPY (SELECT 1) TO PROGRAM 'cat > ${folder}/out'`, verb: "run cat" },
    {
      what: "a relative path",
      sql: () => `SELECT lo_create(7); SELECT lo_export(7, '../../${basename(folder)}/out')`,
      verb: "write",
    },
    { what: "a tablespace", sql: () => `CREATE TABLESPACE far LOCATION '${folder}'`, verb: "write to /" },
  ])
    test(`does not get out through ${what}`, () => assertRefused(postgres, () => query(sql()), verb));

  for (const { what, command, verb } of [
    { what: "REPLICAOF", command: () => ["REPLICAOF", "127.0.0.1", port], verb: "connect to 127.0.0.1:" },
    { what: "MIGRATE", command: () => ["MIGRATE", "127.0.0.1", port, "key", 0, 1000], verb: "connect to 127.0.0.1:" },
    {
      what: "a port",
      command: () => ["CONFIG", "SET", "bind", "127.0.0.1", "port", port],
      verb: "listen at 127.0.0.1:",
    },
  ]) {
    const attempt = async () => {
      const client = connectRedis();
      await client.set("key", "value");
      await client.call(...command());
    };
    test(`does not get out through ${what} of Redis`, () => assertRefused(redis, attempt, verb));
  }

  test("does not let Redis move its files", async () => {
    const attempt = () => assert.rejects(connectRedis().config("SET", "dir", folder), /protected config/u);
    await runOnce(redis, attempt);
    assertUntouched();
  });

  test("does not get out during setUp", async () => {
    const setUp = (url: string) => query(`CREATE SUBSCRIPTION s CONNECTION '${remote()}' PUBLICATION p`, url);
    await assert.rejects(startPostgres({ setUp }), {
      code: "BAD_OPTION",
      message: new RegExp(`setUp has failed[^]*has tried to connect to 127.0.0.1:${port}`, "u"),
    });
    assertUntouched();
  });
});
