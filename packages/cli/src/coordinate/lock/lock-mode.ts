import { type Command, InvalidArgumentError, Option } from "commander";

import { type AcquireOptions, PERMITS_MAX } from "@quorate/lock";

export type ModeOptions = Pick<AcquireOptions, "shared" | "permits">;

/** @param exclusiveOptions - the options of the command that need an exclusive lock, by their attribute names. */
export function withModeOptions(command: Command, exclusiveOptions: readonly string[] = []): Command {
  return command
    .addOption(
      new Option("--shared", "share the lock with other holders that pass --shared").conflicts([
        "permits",
        ...exclusiveOptions,
      ]),
    )
    .addOption(
      new Option("--permits <take/of>", "take permits of a semaphore: 1/3 admits three such holders")
        .argParser(parsePermits)
        .conflicts([...exclusiveOptions]),
    );
}

/** Returns the options for the lock client. */
export function modeOf({ shared = false, permits }: ModeOptions): ModeOptions {
  return permits === undefined ? { shared } : { permits };
}

function parsePermits(text: string): NonNullable<AcquireOptions["permits"]> {
  const match = /^(\d+)\/(\d+)$/.exec(text.trim());
  const [take, of] = [Number(match?.[1]), Number(match?.[2])];
  if (take >= 1 && take <= of && of <= PERMITS_MAX) return { take, of };
  throw new InvalidArgumentError(
    `write how many permits to take, and how many the semaphore has (at most ${PERMITS_MAX}), as in 1/3`,
  );
}
