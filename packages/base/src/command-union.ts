/**
 * Unions of commands in which each kind states the first version that understands it.
 *
 * During an upgrade, replicas run different releases, and must still get the same results. So a log refuses a command
 * until the version that it needs is in force, even where the program could apply it. A machine derives its `versionFor`
 * and `logVersionFor` from here. A command needs the highest version among its kind and all that it carries.
 *
 * A scale names what a version counts: a machine, or "log" for the version of "session". Each kind states all scales of
 * its union, so that none has a default.
 */
import {
  type Conversion,
  type Field,
  type Kinds,
  listField,
  type MemberOfKind,
  optionalField,
  unionField,
} from "./message-codec.ts";

export type Since<Scale extends string> = Readonly<Record<Scale, number>>;

/** Knows the versions that values of `T` need. */
export interface Versions<T, Scale extends string> {
  /** Runs for each command, and allocates nothing. */
  versionOf(value: T, scale: Scale): number;
  /**
   * Returns a path for each kind and later field, such as `transaction.when.value`, for the tests of compatibility.
   *
   * @param outer - the kinds around this value. What they carry is listed only once.
   */
  listPaths(outer: readonly string[]): readonly string[];
}

export interface VersionedField<T, Scale extends string> extends Conversion<T>, Versions<T, Scale> {}

/** An optional field must be a `laterField`, and a list of things with kinds must be a `commandList`. */
type CommandField<T, Scale extends string> = undefined extends T
  ? VersionedField<T, Scale>
  : [T] extends [readonly { readonly kind: string }[]]
    ? VersionedField<T, Scale>
    : Field<T>;

type CommandFields<T, Scale extends string> = { readonly [K in keyof T & string]: CommandField<T[K], Scale> };

export type CommandKinds<U extends { readonly kind: string }, Scale extends string> = {
  readonly [K in U["kind"]]: {
    /** Stands for the kind in a tuple. */
    readonly number: number;
    readonly since: Since<Scale>;
    readonly fields: CommandFields<Omit<MemberOfKind<U, K>, "kind">, Scale>;
  };
};

interface KindVersions<Scale extends string> {
  readonly since: Since<Scale>;
  /** By name: the fields that may need a later version than their kind. */
  readonly carries?: Readonly<Record<string, Versions<never, Scale>>>;
}

/** Like `unionField`, with the same tuples. */
export function commandUnion<U extends { readonly kind: string }, Scale extends string>(
  kinds: CommandKinds<U, Scale>,
): VersionedField<U, Scale> {
  const tuples: Record<string, unknown> = {};
  const versions: Record<string, KindVersions<Scale>> = {};
  for (const [kind, { number, since, fields }] of Object.entries<CommandKinds<U, Scale>[U["kind"]]>(kinds)) {
    const carried = Object.entries<object>(fields).filter(([, field]) => "versionOf" in field);
    tuples[kind] = [number, fields];
    versions[kind] = { since, carries: Object.fromEntries(carried) as Record<string, Versions<never, Scale>> };
  }
  return { ...unionField(tuples as Kinds<U>), ...commandVersions<U, Scale, string>(({ kind }) => kind, versions) };
}

/** The versions of `commandUnion`, for commands that have another encoding. */
export function commandVersions<T, Scale extends string, Kind extends string>(
  kindOf: (command: T) => Kind,
  kinds: Readonly<Record<Kind, KindVersions<Scale>>>,
): Versions<T, Scale> {
  const byKind = new Map(
    Object.entries<KindVersions<Scale>>(kinds).map(([kind, { since, carries = {} }]) => [
      kind,
      { since, carried: Object.entries(carries).map(([name, versions]) => ({ name, versions })) },
    ]),
  );
  return {
    versionOf(command, scale) {
      const entry = byKind.get(kindOf(command));
      if (entry === undefined)
        throw new TypeError(`Cannot encode a message: it has the unknown kind ${kindOf(command)}.`);
      let version = entry.since[scale];
      for (let index = 0; index < entry.carried.length; index++) {
        const { name, versions } = entry.carried[index]!;
        version = Math.max(version, versions.versionOf((command as Record<string, never>)[name]!, scale));
      }
      return version;
    },
    listPaths: (outer) =>
      [...byKind].flatMap(([kind, { carried }]) => [
        kind,
        ...(outer.includes(kind) ? [] : carried).flatMap(({ name, versions }) =>
          versions.listPaths([...outer, kind]).map((path) => [kind, name, path].filter(Boolean).join(".")),
        ),
      ]),
  };
}

/** Like `listField`, for a list that a command carries. */
export function commandList<T, Scale extends string>(
  item: VersionedField<T, Scale>,
  lengthMax: number,
): VersionedField<readonly T[], Scale> {
  return {
    ...listField(item, lengthMax),
    versionOf(values, scale) {
      let version = 1;
      for (let index = 0; index < values.length; index++)
        version = Math.max(version, item.versionOf(values[index]!, scale));
      return version;
    },
    listPaths: (outer) => item.listPaths(outer),
  };
}

/** Like `optionalField`, for a field of a command. `since` counts only if the command has the field. */
export function laterField<T, Scale extends string>(
  since: Since<Scale>,
  field: Field<T>,
): VersionedField<T | undefined, Scale> {
  return {
    ...optionalField(field),
    versionOf: (value, scale) => (value === undefined ? 1 : since[scale]),
    listPaths: () => [""],
  };
}
