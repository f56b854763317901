import { spawnSync } from "node:child_process";
import { IS_ABRIDGED } from "../abridged.ts";

/** Returns the full path of a program; empty if there is none. */
function findProgram(name: string): string {
  return spawnSync("sh", ["-c", 'command -v "$0"', name], { encoding: "utf8" }).stdout.trim();
}

/** The shell has the engine of Chromium without its user interface, and starts and opens a page in half the CPU time. */
const SHELL = "chromium-headless-shell";

/** The browser that tests use: one of Debian's, or the one that `QUORATE_CHROMIUM` names. */
const program = process.env["QUORATE_CHROMIUM"] ?? (IS_ABRIDGED && findProgram(SHELL) !== "" ? SHELL : "chromium");

/** The full path of the browser; empty if there is none. */
export const browserPath: string = findProgram(program);

/** Why tests with a browser are skipped; false if they are not. */
export const skipWithoutBrowser: string | false =
  browserPath === "" ? `there is no ${program}: install it, or name one in QUORATE_CHROMIUM` : false;

/** Chromium refuses its sandbox to root. */
export const browserArguments: string[] = process.getuid?.() === 0 ? ["--no-sandbox"] : [];
