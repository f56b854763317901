const TAGS = ["type", "kind", "tag", "op", "t"];
const WORD = /^[a-z_ -]{1,32}$/iu;

/**
 * Names the kind of a message or record, such as `prepare`. Faults tell kinds apart, so that a rare one is hit as often as
 * a heartbeat. A flag or a list makes another kind, as in `append with entries`. A value without a tag is named by its fields, and bytes by their rough length.
 */
export function topicOf(value: unknown): string {
  if (typeof value === "string") return WORD.test(value) ? value : "text";
  if (typeof value !== "object" || value === null) return typeof value;
  if (Array.isArray(value)) return typeof value[0] === "string" ? topicOf(value[0]) : "list";
  if (ArrayBuffer.isView(value)) return `up to ${2 ** (32 - Math.clz32(value.byteLength))} bytes`;
  const fields = value as Readonly<Record<string, unknown>>;
  const tag = TAGS.find((name) => typeof fields[name] === "string");
  const topic = tag === undefined ? `{${Object.keys(fields).slice(0, 4).join(", ")}}` : (fields[tag] as string);
  for (const name in fields) {
    const field = fields[name];
    if (field === true || (Array.isArray(field) && field.length > 0)) return `${topic} with ${name}`;
  }
  return topic;
}
