import type { Done, Replica } from "@quorate/log";

/**
 * Returns `replica` as the program that embeds a node gets it. A replica answers with bytes that it may share with its
 * sessions, its state or other callers. A transfer of those to another thread would damage the node, so this copies them.
 */
export function withCopiedResults(replica: Replica): Replica {
  const copying: Partial<Replica> = {
    submit: (request, releasedTo, machine, command, done) =>
      replica.submit(request, releasedTo, machine, command, withCopy(done)),
    read: (level, minRevision, machine, query, done) =>
      replica.read(level, minRevision, machine, query, withCopy(done)),
    snapshot: (slot, position, minRevision, done) => replica.snapshot(slot, position, minRevision, withCopy(done)),
    watch: (minRevision, machine, request, wake, done) =>
      replica.watch(minRevision, machine, request, wake, (error, watcher) => {
        if (error !== null) return done(error, watcher);
        const pull = (bytesMax: number): Uint8Array[] => watcher.pull(bytesMax).map((event) => new Uint8Array(event));
        done(null, { pull, close: () => watcher.close() });
      }),
  };
  return new Proxy(replica, {
    get(_target, name: keyof Replica) {
      if (Object.hasOwn(copying, name)) return copying[name];
      const member: unknown = Reflect.get(replica, name);
      // A proxy lacks the private fields of its target.
      return typeof member === "function" ? member.bind(replica) : member;
    },
  });
}

function withCopy<T extends { readonly bytes: Uint8Array }>(done: Done<T>): Done<T> {
  return (error, result) => done(error, error === null ? { ...result, bytes: new Uint8Array(result.bytes) } : result);
}
