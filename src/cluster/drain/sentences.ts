import { firstFew } from '../../base/written/first-few.ts'

/** Returns no sentence for an empty list. */
export function listed(what: string, items: readonly string[], advice: string): string[] {
  return items.length > 0 ? [`${what}: ${firstFew(items).join(', ')}. ${advice}`] : []
}

export function counted(what: string, count: number, advice: string): string[] {
  return count > 0 ? [`${what}: ${count}. ${advice}`] : []
}
