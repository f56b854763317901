/** The `process.env` of a life, and the functions of Node that would read or change the real one natively. */
import fs from "node:fs";
import os from "node:os";
import { parseEnv } from "node:util";
import type { Context } from "./context.ts";
import type { Patch, PatchedCall } from "./patches.ts";
import { setTimeZone } from "./time-zone.ts";

const IS_WINDOWS = process.platform === "win32";

const environments = new WeakSet<object>();

/** As in Node, its values are strings, and `TZ` sets the time zone. */
export function createVariables(context: Context, initial: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const variables = new Proxy(initial, {
    // An assignment ends here too.
    defineProperty(target, key, descriptor) {
      const name = toText(key);
      const isAssignment = Object.hasOwn(target, name) && Object.keys(descriptor).join() === "value";
      if (!isAssignment && !(descriptor.configurable && descriptor.enumerable && descriptor.writable)) {
        const error = new TypeError(
          "'process.env' only accepts a configurable, writable, and enumerable data descriptor",
        );
        throw Object.assign(error, { code: "ERR_INVALID_OBJECT_DEFINE_PROPERTY" });
      }
      const value = toText(descriptor.value);
      if (name === "TZ") setTimeZone(context, value);
      // The operating system ignores other names.
      if (/^[^=]+$/u.test(name)) target[name] = value;
      return true;
    },
    deleteProperty(target, name) {
      if (name === "TZ") setTimeZone(context, undefined);
      return Reflect.deleteProperty(target, name);
    },
    preventExtensions: () => false,
  });
  environments.add(variables);
  return variables;
}

/** Throws for a symbol, and ends at a null character, as the operating system's strings do. */
function toText(value: unknown): string {
  return "".concat(value as string).split("\0", 1)[0]!;
}

/** Libraries import these by name, so they must stay between runs. */
export const folderPatches: readonly Patch[] = [
  { target: os, names: ["tmpdir"], handle: inLife(findTemporaryFolder) },
  { target: os, names: ["homedir"], handle: inLife(findHomeFolder) },
];

export const variablePatches: readonly Patch[] = [
  { target: process, names: ["loadEnvFile"], handle: inLife(loadEnvFile) },
  { target: globalThis, names: ["structuredClone"], handle: cloneVariables },
];

function inLife(handle: Patch["handle"]): Patch["handle"] {
  return (call) => (call.context.process?.identity === undefined ? call.proceed() : handle(call));
}

/** On Windows, Node itself reads `process.env`. */
function findTemporaryFolder({ proceed }: PatchedCall): unknown {
  const { TMPDIR, TMP, TEMP } = process.env;
  return IS_WINDOWS ? proceed() : (TMPDIR || TMP || TEMP || "/tmp").replace(/(?<=.)\/$/u, "");
}

function findHomeFolder(): string {
  return process.env[IS_WINDOWS ? "USERPROFILE" : "HOME"] ?? os.userInfo().homedir;
}

function loadEnvFile({ values: [file = ".env"] }: PatchedCall): void {
  const text = fs.readFileSync(file as fs.PathLike, "utf8");
  for (const [name, value] of Object.entries(parseEnv(text))) process.env[name] ??= value;
}

/** No proxy can be cloned. */
function cloneVariables({ values, proceed }: PatchedCall): unknown {
  return environments.has(values[0] as object) ? { ...(values[0] as object) } : proceed();
}
