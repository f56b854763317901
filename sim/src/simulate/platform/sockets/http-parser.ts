import { findSymbol } from "./internals.ts";

interface SocketWithParser {
  parser?: { remove(): void; close(): void } | null;
}

/**
 * Frees the native HTTP parser of a socket that is still open when its run has ended. Node would free it only at the event
 * `close`, which never comes. Until then it is a root for the garbage collector, and keeps the whole run in memory.
 */
export function closeParser(handle: object): void {
  const key = findSymbol(handle, "owner_symbol");
  const socket = key && (Reflect.get(handle, key) as SocketWithParser | null);
  if (!socket?.parser) return;
  socket.parser.remove();
  socket.parser.close();
  socket.parser = null;
}
