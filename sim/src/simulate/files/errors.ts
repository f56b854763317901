/** The errors of system calls, in the form that Node gives them. */
import { getSystemErrorMap } from "node:util";

/** What the caller has asked for, with the paths as it has spelled them. */
export interface SystemCall {
  readonly syscall: string;
  readonly path?: string;
  readonly dest?: string;
}

let errorsByCode: Map<string, { readonly errno: number; readonly text: string }> | undefined;

/** Fails the present system call. {@link naming} adds its name and its paths. */
export function fail(code: string, call: SystemCall = { syscall: "" }): never {
  errorsByCode ??= new Map([...getSystemErrorMap()].map(([errno, [name, text]]) => [name, { errno, text }]));
  const { errno, text } = errorsByCode.get(code) ?? errorsByCode.get("UNKNOWN")!;
  const paths = [call.path, call.dest].filter((path) => path !== undefined).map((path) => ` '${path}'`);
  throw Object.assign(new Error(`${code}: ${text}, ${call.syscall}${paths.join(" ->")}`), { errno, code, ...call });
}

/** Returns undefined for any other error, such as that of a wrong argument. */
export function systemCodeOf(error: unknown): string | undefined {
  const { errno = 0, code } = error as NodeJS.ErrnoException;
  return errno < 0 ? code : undefined;
}

export function naming<T>(call: SystemCall, work: () => T): T {
  try {
    return work();
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === undefined) throw error;
    return fail(code, call);
  }
}

/** Returns undefined if `work` fails with one of `codes`, by default with any error of a system call. */
export function attempt<T>(work: () => T, codes?: readonly string[]): T | undefined {
  try {
    return work();
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === undefined || codes?.includes(code) === false) throw error;
    return undefined;
  }
}
