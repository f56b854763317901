/** Changes of definition that may have to be refused. Each gets a new tenant, so its outcome is known exactly. */
import assert from "node:assert/strict";
import { table, typed } from "@quorate/app";
import { readStoredTenant } from "@quorate/sdk";
import { interleave } from "../harness/rivals.ts";
import type { Caller, Run } from "../harness/run.ts";
import { collect, outcomeOf } from "./perform.ts";

const base = { name: "users", key: "id", record: typed(), indexes: { byMail: { unique: ["mail"] } } };
/** It throws for a record without a mail, makes duplicates, and shows if it has run twice. */
const lower = (user) => ({ ...user, mail: `${user.mail.toLowerCase()}@` });
const OLD = table(base);
const NEXT = table({ ...base, migrations: { lower } });
/** Like the command line, it does not know the unique index. */
const UNAWARE = table({ ...base, indexes: {}, migrations: { lower } });

/** Parallel calls create a tenant. After `requests` of its migration, an old client writes `mail`, and the new one may give up. */
export async function changeDefinition(run: Run, caller: Caller, tenant: string, { requests, mail, givesUp }) {
  const at = ({ client }: Caller, definition, options?) => client.table(definition).at(tenant, options);
  const users = ["A", "B", "C", "D"].map((each, place) => ({ id: place + 1, mail: each }));
  await Promise.all([
    ...users.slice(0, 2).map((user) => at(caller, OLD).insert(user)),
    ...users.slice(2).map((user) => caller.client.transact((tx) => tx.table(OLD).at(tenant).insert(user))),
  ]);
  const stop = new AbortController();
  const migrate = () =>
    outcomeOf(at(caller, NEXT, { signal: stop.signal }).query("byMail").count()).catch((error) =>
      assert.equal(error.code, "ABORTED"),
    );
  let isWritten = false;
  const interfere = async () => {
    if (givesUp) stop.abort();
    const { error } = await outcomeOf(at(run.rival, OLD).put({ id: 0, mail }));
    isWritten = error === undefined;
    if (isWritten) users.unshift({ id: 0, mail });
    else assert.equal(error, "NOT_ACTIVE");
  };
  await interleave(run, caller, migrate, [...Array(requests).fill(() => undefined), interfere]);

  const readAll = (definition) => outcomeOf(collect(at(caller, definition).query("byMail")));
  const sorted = (all) => all.toSorted((one, other) => ((one.mail ?? "") < (other.mail ?? "") ? -1 : 1));
  if (isWritten && (mail === null || mail === "a")) {
    run.hit("trial refuses a migration");
    assert.deepEqual(await readAll(NEXT), { error: mail === null ? "bad-record" : "not-unique" });
    let found = await readAll(OLD);
    // The fence of the call that gave up may arrive late. The next trial lifts it.
    if (givesUp && "error" in found) found = await readAll(NEXT).then(() => readAll(OLD));
    assert.deepEqual(found, { answers: [sorted(users)] });
    return;
  }
  const { migration } = await readStoredTenant(caller.client, base.name, tenant, { timeoutMs: 0 });
  // The definition that begins the migration decides which indexes it keeps.
  const writer = at(caller, migration === "" ? NEXT : UNAWARE);
  assert.deepEqual(await outcomeOf(writer.insert({ id: 9, mail: "d@" })), { error: "not-unique" });
  assert.deepEqual(await readAll(NEXT), { answers: [sorted(users.map(lower))] });
}
