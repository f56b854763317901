/** The data that a node has set aside in order to rejoin. Each copy is a data folder of its own (standby rule 66). */
import type { Disk, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { replaceFile } from "../disk/whole-file.ts";
import { SNAPSHOT_FOLDER } from "../format/snapshot-format.ts";
import { ACKNOWLEDGED_FILE } from "../replica/context/acknowledged-file.ts";
import { APPLIED_FILE } from "../replica/context/applied-file.ts";
import { RULING_FILES } from "../replica/context/ruling-file.ts";
import { WAL_FOLDER } from "../wal/format.ts";
import {
  clusterIdOf,
  hasIdentityFile,
  type Identity,
  IDENTITY_FILES,
  type LoadedIdentity,
  loadIdentityIn,
  writeIdentity,
} from "./identity.ts";
import { IDLE_TIMES_FILE } from "./idle-times-file.ts";
import { FIRST_TIMELINE, type Timeline } from "./timeline.ts";

export const ASIDE_FOLDER = "superseded";
const DATA_FOLDERS = [WAL_FOLDER, SNAPSHOT_FOLDER];
const PROBE_FILE = "probe.new";

export interface AsideCopy {
  /** Ends with a slash. */
  readonly folder: string;
  /** Null if its identity cannot be read. */
  readonly origin: { readonly clusterId: number; readonly timeline: Timeline } | null;
}

/**
 * Moves the data of an invited node aside, and gives the folder a new identity. That comes last, so the next start
 * completes what a crash has interrupted.
 */
export function setAside(disk: Disk, invited: Identity, incarnation: number, done: Done<Identity>): void {
  const { rejoins, ...old } = invited;
  const folder = `${ASIDE_FOLDER}/${old.timeline?.number ?? 0}-${old.incarnation.toString(16)}/`;
  const fresh: Identity = { ...invited, incarnation, state: "new", timeline: { ...FIRST_TIMELINE, ...rejoins } };
  const steps: readonly ((next: Done) => void)[] = [
    (next) => forEachDataFile(disk, "", (path, moved) => disk.rename(path, folder + path, moved), next),
    (next) => writeIdentity(disk, old, next, folder),
    (next) => writeIdentity(disk, fresh, next),
  ];
  runInOrder(
    steps,
    (step, next) => step(next),
    (error) => done(error, fresh),
  );
}

/** Fails if `setAside` would get stuck halfway, for example because the log is on another file system. */
export function probeRenames(disk: Disk, done: Done): void {
  const probe = (folder: string, next: Done): void => {
    const path = `${folder}/${PROBE_FILE}`;
    const cleanUp: Done = (error) => disk.remove(error === null ? PROBE_FILE : path, (other) => next(error ?? other));
    replaceFile(disk, path, new Uint8Array(0), (error) =>
      error === null ? disk.rename(path, PROBE_FILE, cleanUp) : next(error),
    );
  };
  runInOrder(DATA_FOLDERS, probe, done);
}

export function listAsideCopies(disk: Disk, done: Done<readonly AsideCopy[]>): void {
  const copies: AsideCopy[] = [];
  const inspect = (name: string, next: Done): void => {
    const folder = `${ASIDE_FOLDER}/${name}/`;
    const add: Done<LoadedIdentity> = (error, loaded) => {
      if (error?.code === "OVERLOADED") return next(error);
      copies.push({ folder, origin: error === null ? originOf(loaded.identity) : null });
      next(null);
    };
    disk.list(`${ASIDE_FOLDER}/${name}`, (error, names) => {
      if (error !== null) next(error);
      else if (hasIdentityFile(names)) loadIdentityIn(disk, folder, add);
      // A crash has interrupted the last step of a deletion.
      else disk.remove(folder, next);
    });
  };
  disk.list(ASIDE_FOLDER, (listError, names) => {
    if (listError !== null) return done(listError, []);
    const own = names.filter((name) => /^\d+-[\da-f]+$/u.test(name));
    runInOrder(own, inspect, (error) => done(error, copies));
  });
}

/** The identity goes last, so that the rest of a copy is found again after a crash. */
export function deleteAsideCopy(disk: Disk, { folder }: AsideCopy, done: Done): void {
  const remove = (path: string, next: Done): void => disk.remove(folder + path, next);
  forEachDataFile(disk, folder, remove, (error) => {
    if (error !== null) done(error);
    else runInOrder([...DATA_FOLDERS.map((name) => `${name}/`), ...IDENTITY_FILES, ""], remove, done);
  });
}

function originOf(identity: Identity): AsideCopy["origin"] {
  return { clusterId: clusterIdOf(identity), timeline: identity.timeline ?? FIRST_TIMELINE };
}

/** Visits the files that belong to one incarnation, by their paths in `folder`. Users may keep their own beside them. */
function forEachDataFile(disk: Disk, folder: string, visit: (path: string, next: Done) => void, done: Done): void {
  const files: readonly string[] = [...RULING_FILES, APPLIED_FILE, ACKNOWLEDGED_FILE, IDLE_TIMES_FILE];
  const visitFolder = (inner: string, next: Done): void =>
    disk.list((folder + inner).slice(0, -1), (error, names) => {
      if (error !== null) return next(error);
      const paths = inner === "" ? names.filter((name) => files.includes(name)) : names.map((name) => inner + name);
      runInOrder(paths, visit, next);
    });
  runInOrder([...DATA_FOLDERS.map((name) => `${name}/`), ""], visitFolder, done);
}
