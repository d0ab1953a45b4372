import { firstFew } from '../../base/written/first-few.ts'

/** Formats a list as a sentence with advice. Returns no sentence for an empty list. */
export function listSentence(what: string, items: readonly string[], advice: string): string[] {
  return items.length > 0 ? [`${what}: ${firstFew(items).join(', ')}. ${advice}`] : []
}

export function countSentence(what: string, count: number, advice: string): string[] {
  return count > 0 ? [`${what}: ${count}. ${advice}`] : []
}
