/**
 * The user and password of a URL. A password may have slashes that nobody has escaped, but a port and a path, as in
 * `https://host:443/@ann`, are not one. All repetitions are bounded, because the text may come from a client.
 */
const URL_USER = /:\/\/(?:[^\s"/:@[]{0,256}:(?!\d+\/)[^\s"]{0,1024}|[^\s"/]{1,1024})@/g;
/** The same before an address without a scheme: `user:password@host:port`. */
const ADDRESS_USER = /\b[\w.-]{1,256}:[^\s"/]{1,256}@(?=(?:[\w.-]{1,256}|\[[\da-f:]{2,45}\]):\d)/gi;
const URL_QUERY = /(:\/\/[^\s"?]{1,1024}\?)([^\s"']+)/g;
/** The random part of a token has capital letters, unlike the name of a metric. */
const TOKEN = /quorate_(?=[\w-]{0,42}[A-Z])[\w-]{40,}/g;

/** Replaces tokens, and the users, passwords and query values of URLs, by `***`. Messages end up in logs, and with other users. */
export function hideCredentials(message: string): string {
  const withoutUsers = message.includes("@")
    ? message.replace(URL_USER, "://***@").replace(ADDRESS_USER, "***@")
    : message;
  return withoutUsers
    .replace(URL_QUERY, (_, start: string, query: string) => start + query.replace(/=[^&]*[^&.,:;)]/g, "=***"))
    .replace(TOKEN, "quorate_***");
}
