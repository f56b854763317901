/** The methods of a connection for the definitions of an application. */
import { type AnyRoom, keyOfRoom, type QueueDefinition, type RoomDefinition, type TableDefinition } from "@quorate/app";
import { argument } from "@quorate/base";
import { shareTimeLimit } from "@quorate/client";
import { type RecordSender, TABLE_KEYSPACES, type Tenants } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions, callOptionsOf, defaultTimeoutOf } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { partsOf } from "../connection-parts.ts";
import { schedule } from "../recipes/schedule.ts";
import { misuse } from "../transactions/arguments.ts";
import type { Transact, TransactionRun } from "../transactions/transact.ts";
import { onceKeyspacesOf, scheduleLocksOf } from "./app-scope.ts";
import type { ClientScope } from "./client-scope.ts";
import { storedKeyOf, USABLE_KEY } from "./idempotency-key.ts";
import { onceOf, runOnce } from "./once.ts";
import { deferredQueue, queueClient } from "./queues.ts";
import { explainRoomError } from "./room-errors.ts";
import { type AllRooms, connectRooms, deferredRoom, roomsClient } from "./rooms.ts";
import { deferredTable, tableClient } from "./tables/clients.ts";
import { type Numberings, withNumbering } from "./tables/numbers.ts";
import type { Preparations } from "./tables/preparations.ts";
import type { AnyTable } from "./tables/tenant.ts";
import { withPreparation } from "./tables/tenant-upkeep.ts";
import type { Transaction } from "./transaction.ts";

type Definition =
  | RoomDefinition<unknown, unknown, unknown>
  | TableDefinition<unknown, unknown, unknown>
  | QueueDefinition<unknown>;

// `requireKind`, and the handles themselves, check these values.
const DEFINITION_ARGUMENTS = { definition: argument.anything };
const IN_ARGUMENTS = { target: argument.anything };
const TENANT_ARGUMENTS = { tenant: argument.anything };
const ID_ARGUMENTS = { id: argument.anything };
const TRANSACT_ARGUMENTS = {
  run: argument.callback,
  options: argument.options({
    ...CALL_OPTIONS,
    idempotencyKey: (key) => (storedKeyOf(key) === null ? USABLE_KEY : ""),
    request: argument.anything,
  }),
};

export function appMethods(
  connection: () => Quorate,
  transact: Transact,
  scope: ClientScope,
  sender: RecordSender,
  preparations: Preparations,
): Pick<Quorate, "room" | "table" | "queue" | "schedule" | "transact"> {
  let allRooms: AllRooms | undefined;
  const rooms = (): AllRooms => (allRooms ??= connectRooms(connection().client));
  const tenantsOf = (table: AnyTable): Tenants =>
    connection().tenants(TABLE_KEYSPACES + requireKind("table", table).name);
  const parts = { connection, rooms, tenantsOf, sender, preparations, transact };
  return {
    room(room) {
      argument.checkArguments("q.room", DEFINITION_ARGUMENTS, arguments);
      return roomsClient(rooms(), requireKind("room", room)) as never;
    },
    table(table) {
      argument.checkArguments("q.table", DEFINITION_ARGUMENTS, arguments);
      return tableClient({ table, sender, preparations, transact }, tenantsOf(table)) as never;
    },
    queue(queue) {
      argument.checkArguments("q.queue", DEFINITION_ARGUMENTS, arguments);
      return queueClient(connection(), requireKind("queue", queue));
    },
    async schedule(name, options, run, ...more: readonly unknown[]) {
      if (more.some((each) => each !== undefined))
        throw misuse("schedule takes its options before its function, as in { cron, timeZone, signal }.");
      return schedule(connection(), () => scheduleLocksOf(scope.current!), name, options, run);
    },
    async transact(run, options = {}) {
      argument.checkArguments("transact", TRANSACT_ARGUMENTS, arguments);
      const once = onceOf(options);
      let limits = callOptionsOf(options);
      if (once !== null && scope.current === null) limits = await awaitScope(connection(), scope, limits);
      const runAll = (each: TransactionRun, numberings: Numberings): ReturnType<typeof run> => {
        const runFunction = (): ReturnType<typeof run> => run(transactionOf(parts, each, limits, numberings));
        if (once === null) return runFunction();
        const places = onceKeyspacesOf(scope.current!).map((name) => each.in(connection().keyspace(name)));
        return runOnce(places, once, runFunction);
      };
      const result = withNumbering((numberings) =>
        withPreparation(() => transact((each) => runAll(each, numberings), limits)),
      );
      return result.catch((error: unknown) => explainRoomError(error, null));
    },
  };
}

interface AppParts {
  readonly connection: () => Quorate;
  readonly rooms: () => AllRooms;
  readonly tenantsOf: (table: AnyTable) => Tenants;
  readonly sender: RecordSender;
  readonly preparations: Preparations;
  readonly transact: Transact;
}

function transactionOf(
  { connection, rooms, tenantsOf, sender, preparations, transact }: AppParts,
  run: TransactionRun,
  options: CallOptions,
  numberings: Numberings,
): Transaction {
  return {
    in(target) {
      argument.checkArguments("tx.in", IN_ARGUMENTS, arguments);
      return run.in(target);
    },
    room(room) {
      argument.checkArguments("tx.room", DEFINITION_ARGUMENTS, arguments);
      return deferredRooms(requireKind("room", room), rooms, run) as never;
    },
    table(table) {
      argument.checkArguments("tx.table", DEFINITION_ARGUMENTS, arguments);
      const tenants = tenantsOf(table);
      return {
        at(name) {
          argument.checkArguments("tx.table.at", TENANT_ARGUMENTS, arguments);
          const tenant = { table, keyspace: tenants.at(name), sender, preparations, transact, options };
          return deferredTable(tenant, run, numberings) as never;
        },
      };
    },
    queue(queue) {
      argument.checkArguments("tx.queue", DEFINITION_ARGUMENTS, arguments);
      return deferredQueue(requireKind("queue", queue), partsOf(connection()).newId, (key, command) =>
        run.in(rooms().at(key)).call(command),
      );
    },
  };
}

function deferredRooms(room: AnyRoom, rooms: () => AllRooms, run: TransactionRun): object {
  return {
    at(id: string) {
      argument.checkArguments("tx.room.at", ID_ARGUMENTS, arguments);
      const key = keyOfRoom(room.name, id);
      return deferredRoom(room, key, run.in(rooms().at(key)));
    },
  };
}

/** Connects, so that the scope is known. Returns `options` with the remaining time. */
async function awaitScope({ client }: Quorate, scope: ClientScope, options: CallOptions): Promise<CallOptions> {
  const remaining = shareTimeLimit(partsOf({ client }).clock, options, defaultTimeoutOf(client));
  // The request for a session makes the client dial, and its error says why that has failed.
  await Promise.race([scope.decided, client.session(remaining())]);
  return remaining();
}

function requireKind<Given extends Definition>(kind: Given["kind"], given: Given): Given {
  if ((given as Given | undefined)?.kind === kind) return given;
  throw misuse(`${kind}: the argument must be what ${kind}({ name, … }) has returned.`);
}
