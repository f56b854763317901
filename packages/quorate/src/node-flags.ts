/**
 * Flags of Node.js that choose what the process runs or how it is driven. A node that inherited
 * `--eval` would run the caller's script, and so start nodes without end.
 */
const OF_THIS_PROCESS =
  /^(?:-[eipc]|-pe|--(?:eval|print|input[-_]type|interactive|check|run|(?:experimental-)?(?:test|watch|inspect|debug)(?:[-_].*)?))$/;

/** Returns those of `process.execArgv` that a child needs to load the same files, such as `--import`. */
export function inheritedFlags(execArgv: readonly string[]): readonly string[] {
  let isInherited = true;
  return execArgv.filter((word) => {
    // A word without a dash is the value of the flag before it. Node.js takes no value with a dash.
    if (word.startsWith("-")) isInherited = !OF_THIS_PROCESS.test(word.split("=")[0]!);
    return isInherited;
  });
}
