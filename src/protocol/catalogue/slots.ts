export const SLOT_COUNT = 1024

/** FNV-1a over the UTF-16 units, and the top ten bits of its product with 2^32 / φ. It is part of the stored format. */
export function slotOf(id: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < id.length; at++) hash = Math.imul(hash ^ id.charCodeAt(at), 0x01000193)
  return Math.imul(hash ^ (hash >>> 16), 0x9e3779b1) >>> 22
}
