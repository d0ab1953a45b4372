import type { Dialect } from '../protocol/model/dialect.ts'
import { protocols } from './protocols.ts'

/** Each protocol's way of showing names and messages in admin tools. If several apply, the first one wins. */
export const DIALECTS: readonly Dialect[] = protocols.flatMap(({ dialect }) => dialect ?? [])
