/** Decides whether one application may follow another, and says what changes. */
import type { Manifest, RoomManifest, TableManifest } from "./runtime/contract.ts";

export interface AppChanges {
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly altered: readonly string[];
  /** The removals that clients, effects or timers may still need. They take `--force`. */
  readonly needed: readonly string[];
  /** The changes that may put stored data out of reach. If there is such data, they take `--force`, too. */
  readonly hidden: readonly string[];
  /** Why stored rooms would not fit the new code. */
  readonly refusals: readonly string[];
  /** The rooms whose migrations are new or edited, and those that are new: earlier deploys may have left some. */
  readonly migrating: readonly string[];
}

/** A change that hides data if a stored room has the field, or the table has records. */
export type Risk =
  | { readonly why: string; readonly room: RoomManifest; readonly field: string }
  | { readonly why: string; readonly table: string };

export const EMPTY_MANIFEST: Manifest = { rooms: [], tables: [], queues: [] };

export function compareApps(old: Manifest, next: Manifest): AppChanges {
  const oldRoom = ({ name }: RoomManifest): RoomManifest | undefined => old.rooms.find((each) => each.name === name);
  const migrationsOf = (room: RoomManifest | undefined): string => JSON.stringify(room?.migrations);
  const tables = next.tables.flatMap((table) => {
    const before = old.tables.find(({ name }) => name === table.name);
    return before === undefined ? [] : [[before, table] as const];
  });
  const needed = listLacking(next, old);
  return {
    added: [
      ...listLacking(old, next),
      ...next.rooms.flatMap((room) => without(migrationNames(room), migrationNames(oldRoom(room) ?? room))),
      ...next.rooms.flatMap((room) => without(fieldNames(room), fieldNames(oldRoom(room) ?? room))),
      ...without(tableNames(next), tableNames(old)),
    ],
    removed: [
      ...needed,
      ...next.rooms.flatMap((room) => without(fieldNames(oldRoom(room) ?? room), fieldNames(room))),
      ...without(tableNames(old), tableNames(next)),
    ],
    altered: tables.flatMap((pair) => listAltered(...pair)),
    needed,
    hidden: findRisks(old, next).map(({ why }) => why),
    refusals: next.rooms.flatMap((room) => findRefusals(oldRoom(room) ?? room, room)),
    migrating: next.rooms.filter((room) => migrationsOf(room) !== migrationsOf(oldRoom(room))).map(({ name }) => name),
  };
}

/** Lists what can be called in `other`, but not in `one`. */
function listLacking(one: Manifest, other: Manifest): readonly string[] {
  const rooms = other.rooms.flatMap((room) => {
    const own = one.rooms.find(({ name }) => name === room.name);
    return own === undefined ? [`room ${room.name}`] : without(functionNames(room), functionNames(own));
  });
  return [...rooms, ...without(other.queues, one.queues).map((name) => `queue ${name}`)];
}

function functionNames({ name, methods, queries, hasTimer }: RoomManifest): readonly string[] {
  return [
    ...methods.map((method) => `method ${name}.${method}`),
    ...queries.map((query) => `query ${name}.${query}`),
    ...(hasTimer ? [`timer of ${name}`] : []),
  ];
}

function migrationNames({ name, migrations }: RoomManifest): readonly string[] {
  return migrations.map((migration) => `migration ${name}.${migration.name}`);
}

function fieldNames({ name, types }: RoomManifest): readonly string[] {
  return without(Object.keys(types), [""]).map((field) => `field ${name}.${field}`);
}

function tableNames({ tables }: Manifest): readonly string[] {
  return tables.flatMap(({ name, indexes, named, migrations = [] }) => [
    `table ${name}`,
    ...indexes.map((fields, place) => `${named?.[place]?.isUnique ? "unique " : ""}index ${name} (${fields})`),
    ...migrations.map((migration) => `migration ${migration} of table ${name}`),
  ]);
}

function listAltered(old: TableManifest, next: TableManifest): readonly string[] {
  const { name, key, migrations = [] } = next;
  const renamed = next.indexes.flatMap((fields, place) => {
    const oldPlace = old.indexes.indexOf(fields);
    const [from = "none", to = "none"] = [old.named?.[oldPlace]?.name, next.named?.[place]?.name];
    return oldPlace < 0 || from === to ? [] : `name of index ${name} (${fields}): from ${from} to ${to}`;
  });
  const kept = old.migrations?.filter((each) => migrations.includes(each)) ?? [];
  const isReordered = kept.some((each, place) => migrations[place] !== each);
  const oldKey = old.key ?? "one that the deploy in force has not recorded";
  return [
    ...(key === undefined || key === old.key ? [] : [`key of table ${name}: from ${oldKey} to ${key}`]),
    ...renamed,
    ...(isReordered ? [`order of the migrations of table ${name}: ${migrations.join(", ")}`] : []),
  ];
}

export function findRisks(old: Manifest, next: Manifest): readonly Risk[] {
  const ofRooms = next.rooms.flatMap((room) =>
    findHiddenFields(old.rooms.find(({ name }) => name === room.name) ?? room, room),
  );
  const ofTables = old.tables.flatMap((table) => {
    const after = next.tables.find(({ name }) => name === table.name);
    const reasons =
      after === undefined ? [`table ${table.name} is removed, but its records stay`] : findHiddenRecords(table, after);
    return reasons.map((why) => ({ why, table: table.name }));
  });
  return [...ofRooms, ...ofTables];
}

function findHiddenRecords({ name, key, migrations = [] }: TableManifest, next: TableManifest): readonly string[] {
  const found: string[] = [];
  if (key !== undefined && next.key !== undefined && key !== next.key)
    found.push(`the key of table ${name} changes from ${key} to ${next.key}. Copy the records into a new table`);
  if (migrations.some((each, place) => next.migrations?.[place] !== each))
    found.push(
      `table ${name} lacks or has moved a migration. Its migrations must begin with: ${migrations.join(", ")}`,
    );
  return found;
}

function findHiddenFields(old: RoomManifest, next: RoomManifest): readonly Risk[] {
  if (next.migrations.length > old.migrations.length) return [];
  return without(Object.keys(old.types), ["", ...Object.keys(next.types)]).map((field) => ({
    why: `the field ${old.name}.${field} is removed or renamed. Add a migration that converts stored rooms`,
    room: next,
    field,
  }));
}

function findRefusals(old: RoomManifest, next: RoomManifest): readonly string[] {
  const misplaced = old.migrations.find(({ name }, place) => next.migrations[place]?.name !== name);
  if (misplaced !== undefined) {
    const kept = old.migrations.map(({ name }) => name).join(", ");
    return [
      `room ${old.name} lacks or has moved the migration ${misplaced.name}. Its migrations must begin with: ${kept}. To undo one, add another that reverses it`,
    ];
  }
  if (next.migrations.length > old.migrations.length) return [];
  const oldTypes = new Map(Object.entries(shapeOf(old)));
  return Object.entries(shapeOf(next)).flatMap(([field, type]) => {
    const oldType = oldTypes.get(field) ?? "";
    if (oldType === "" || type === "" || oldType === type) return [];
    const what = field === "" ? "the state" : `the field ${field}`;
    return `${what} of room ${old.name} changes from ${oldType} to ${type}. Add a migration that converts stored rooms`;
  });
}

function shapeOf({ types }: RoomManifest): RoomManifest["types"] {
  return { "": "Object", ...types };
}

function without(names: readonly string[], others: readonly string[]): readonly string[] {
  return names.filter((name) => !others.includes(name));
}
