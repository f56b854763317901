/** Node.js has no code for EDQUOT, so only its number shows it: -122 on Linux, -69 on macOS and the BSDs. */
const QUOTA_ERRNOS: readonly unknown[] = [-122, -69];

/** Whether an error of the operating system means that the disk is full, or that a quota is used up. */
export function isOutOfSpace({ code, errno }: { readonly code?: unknown; readonly errno?: unknown }): boolean {
  return code === "ENOSPC" || code === "EDQUOT" || QUOTA_ERRNOS.includes(errno);
}
