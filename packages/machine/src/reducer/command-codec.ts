import { type AnyMap, type Check, type Codec, decodeValue, encodeMessageWithMaps, reviveMap } from "@quorate/base";
import { MAPS_LOG_VERSION } from "../contract/log-rules.ts";

export interface CommandCodec<Command> extends Codec<Command> {
  /** Knows only the command that was decoded last. The log asks directly after it has decoded one. */
  logVersionFor(command: Command): number;
}

const NONE = /* @__PURE__ */ Symbol("no command");

/**
 * Until the log knows maps, a command with a `PersistentMap` is refused, and stored entries replay so. The bytes
 * decide this, and not the decoded command, because `check` may drop a map.
 */
export function createCommandCodec<Command>(check: Check<Command>): CommandCodec<Command> {
  let mapCount = 0;
  let commandWithMap: unknown = NONE;
  const revive = (pages: Uint8Array): AnyMap => {
    mapCount++;
    return reviveMap(pages);
  };
  return {
    encode: encodeMessageWithMaps,
    decode(bytes) {
      const countBefore = mapCount;
      const command = check(decodeValue(bytes, revive));
      commandWithMap = mapCount > countBefore ? command : NONE;
      return command;
    },
    logVersionFor: (command) => (Object.is(command, commandWithMap) ? MAPS_LOG_VERSION : 1),
  };
}
