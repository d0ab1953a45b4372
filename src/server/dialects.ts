import type { Dialect } from '../protocol/model/dialect.ts'
import { protocols } from './protocols.ts'

/** For the tools. Where several apply to a name or a message, the first one decides. */
export const DIALECTS: readonly Dialect[] = protocols.flatMap(({ dialect }) => dialect ?? [])
