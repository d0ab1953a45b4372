import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { JmsHead } from '../jms-message/content.ts'
import { compileSelector, type Selector } from '../jms-message/selector.ts'
import { NO_LOCAL_ARGUMENT, SELECTOR_ARGUMENT } from '../types/jms-format.ts'
import type { Table, Value } from '../types/table.ts'
import { invalidRequest } from '../types/vhost-error.ts'

export const FILTER_ARGUMENTS: readonly string[] = [SELECTOR_ARGUMENT, NO_LOCAL_ARGUMENT]

/** A binding's selector and no-local check, applied after its key has matched. */
export type LinkFilter = (walk: { readonly message: QueueMessage; readonly jmsHead: JmsHead }) => boolean

/** Validates a binding's selector and no-local arguments. @throws HostError preconditionFailed */
export function checkFilter(table: Table): void {
  for (const name of FILTER_ARGUMENTS)
    if (name in table && typeof table[name] !== 'string') throw invalidRequest(`${name} must be a string`)
  const selector = selectorOf(table[SELECTOR_ARGUMENT])
  if (selector instanceof MqError) throw invalidRequest(`invalid ${SELECTOR_ARGUMENT}: ${selector.message}`)
}

/** Returns the filter of a binding whose arguments have passed `checkFilter`. */
export function filterOf({
  [SELECTOR_ARGUMENT]: text,
  [NO_LOCAL_ARGUMENT]: origin,
}: Table): LinkFilter | undefined {
  if (!text && !origin) return undefined
  const selector = selectorOf(text)
  return (walk) =>
    (!origin || walk.message.origin !== origin) && (typeof selector !== 'function' || selector(walk.jmsHead))
}

function selectorOf(text: Value | undefined): Selector | MqError | undefined {
  try {
    return typeof text === 'string' && text.trim() !== '' ? compileSelector(text) : undefined
  } catch (error) {
    if (error instanceof MqError) return error
    throw error
  }
}
