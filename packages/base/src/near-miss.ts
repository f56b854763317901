/** Finds the known name that a user has meant by an unknown one, in the options of a call or the fields of a file. */

/** Words that users leave out, add or exchange, as in `ttl`, `ttlSeconds`, `maxAttempts` and `revision`. */
const FILLER = /^(?:ms|milli(?:second)?s|s|secs?|seconds|mins?|minutes|hours|days|max|at|from|in|on|is|key)$/;

/** What other libraries call our names. */
const OTHER_NAMES: Readonly<Record<string, string>> = {
  after: "cursor startAfter",
  at: "node",
  atRevision: "rev",
  attemptsMax: "retries tries",
  concurrency: "parallel workers",
  cron: "pattern schedule",
  descending: "desc reverse order sort",
  do: "then success operations",
  dueDateMs: "due date runAt",
  end: "to upTo until through stop before below last max lt lte rangeEnd",
  endpoints: "hosts servers urls",
  expect: "expected",
  from: "start begin first min gt gte after",
  fromRevision: "rev startRevision since cursor",
  level: "consistency",
  limit: "count take max",
  modRevision: "revision",
  otherwise: "else failure",
  periodMs: "window interval",
  prefix: "startsWith",
  previous: "prev prevKv",
  r: "quorum readQuorum",
  retryMs: "backoff retryDelay",
  signal: "abort aborted abortSignal",
  timeoutMs: "deadline",
  timeZone: "tz",
  ttlMs: "expire expiry expiration timeToLive lifetime lease ex px",
  w: "quorum writeQuorum",
  when: "if compare conditions",
};

/** Returns the known name that is nearest to `name`, as a hint in an error. Undefined if none resembles it. */
export function nearestName(name: string, known: readonly string[]): string | undefined {
  // `tokensFile` has all words of `tokens`.
  const words = stemOf(name);
  const isPartOfName = (each: string): boolean => stemOf(each).every((word) => words.includes(word));
  return known.find((each) => isNearMiss(name, each)) ?? known.find(isPartOfName);
}

function isNearMiss(name: string, known: string): boolean {
  const sortedStem = (each: string): string => stemOf(each).sort().join("");
  const otherNames = Object.hasOwn(OTHER_NAMES, known) ? OTHER_NAMES[known]!.split(" ") : [];
  if ([known, ...otherNames].map(sortedStem).includes(sortedStem(name))) return true;
  return [stemOf, wordsOf].some((split) => isTypo(split(name).join(""), split(known).join("")));
}

/** Splits `ttlMs`, `TTL_MS` and `ttl-ms` into the same words. */
function wordsOf(name: string): readonly string[] {
  return name
    .replace(/(?<=[a-z\d])(?=[A-Z])/g, " ")
    .toLowerCase()
    .split(/[\s_-]+/);
}

/** Returns the words without fillers and plurals. */
function stemOf(name: string): string[] {
  const words = wordsOf(name);
  const telling = words.filter((word) => !FILLER.test(word));
  return (telling.length > 0 ? telling : words).map((word) => word.replace(/(?<=..)s$/, ""));
}

/** Short names such as `id` and `at` are always close to each other, so they must be equal. */
function isTypo(one: string, other: string): boolean {
  const [shorter, longer] = [Math.min(one.length, other.length), Math.max(one.length, other.length)];
  return differBy(one, other, shorter >= 8 ? 2 : shorter >= 4 || longer >= 5 ? 1 : 0);
}

/** Whether at most `edits` letters were added, dropped, replaced or swapped with their neighbour. */
function differBy(one: string, other: string, edits: number): boolean {
  if (one === other) return true;
  if (edits === 0) return false;
  let same = 0;
  while (one[same] === other[same]) same++;
  const skip = (inOne: number, inOther: number): boolean =>
    differBy(one.slice(same + inOne), other.slice(same + inOther), edits - 1);
  const isSwap = one[same] === other[same + 1] && one[same + 1] === other[same];
  return skip(1, 0) || skip(0, 1) || skip(1, 1) || (isSwap && skip(2, 2));
}
