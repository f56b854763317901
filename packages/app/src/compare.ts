/** Decides whether one application may follow another, and says what changes. */
import type { Manifest, RoomManifest } from "./runtime/contract.ts";

export interface AppChanges {
  readonly added: readonly string[];
  /** What clients, effects or timers may still need. It takes `--force`. */
  readonly removed: readonly string[];
  /** Why stored rooms would not fit the new code. */
  readonly refusals: readonly string[];
  /** The rooms whose migrations are new or edited, and those that are new: earlier deploys may have left some. */
  readonly migrating: readonly string[];
}

export const EMPTY_MANIFEST: Manifest = { rooms: [], tables: [], queues: [] };

export function compareApps(old: Manifest, next: Manifest): AppChanges {
  const oldRoom = ({ name }: RoomManifest): RoomManifest | undefined => old.rooms.find((each) => each.name === name);
  const migrationsOf = (room: RoomManifest | undefined): string => JSON.stringify(room?.migrations);
  return {
    added: [
      ...listLacking(old, next),
      ...next.rooms.flatMap((room) => without(migrationNames(room), migrationNames(oldRoom(room) ?? room))),
      ...without(tableNames(next), tableNames(old)),
    ],
    removed: listLacking(next, old),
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

function tableNames({ tables }: Manifest): readonly string[] {
  return tables.flatMap(({ name, indexes }) => [`table ${name}`, ...indexes.map((each) => `index ${name} (${each})`)]);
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
