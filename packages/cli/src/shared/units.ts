/** Returns how much has arrived, such as `45 %`. */
export function showShare([received, total]: readonly [received: number, total: number]): string {
  return `${total === 0 ? 0 : Math.floor((received / total) * 100)} %`;
}
