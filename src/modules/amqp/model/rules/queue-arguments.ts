import type { QueueShape } from '../../../../broker/queues/model/queue.ts'
import { QUEUE_TYPES, type QueueDefinition, type QueueType } from '../types/definitions.ts'
import { type Table, tableOf } from '../types/table.ts'
import { invalidRequest } from '../types/vhost-error.ts'
import { isSettingOf, SETTINGS, settingOfArgument } from './settings.ts'
import { checkArgument, checkEquivalent, checkExchangeArgument, integer } from './value-checks.ts'

/** A queue definition with a resolved type, which is also in its argument `x-queue-type`. */
export interface Declaration extends Omit<QueueDefinition, 'name'> {
  readonly type: QueueType
}

const STREAM_CONSUMER_ARGUMENTS = ['x-stream-offset', 'x-stream-filter', 'x-stream-match-unfiltered']

export const CONSUMER_ARGUMENTS: readonly string[] = [
  'x-priority',
  'x-consumer-timeout',
  ...STREAM_CONSUMER_ARGUMENTS,
]

const byShape = new WeakMap<QueueShape, Declaration>()

export function declarationOf(shape: QueueShape): Declaration {
  let declaration = byShape.get(shape)
  if (!declaration) {
    const { details, isAutoDelete, lifetime } = shape
    const flags = { isDurable: lifetime === 'durable', isExclusive: lifetime === 'connection', isAutoDelete }
    declaration = withQueueType({ ...flags, arguments: tableOf(details || '{}') }, 'classic')
    byShape.set(shape, declaration)
  }
  return declaration
}

/** Resolves a queue's type. The default type applies only if the queue's flags allow it. */
export function withQueueType(given: Omit<QueueDefinition, 'name'>, defaultType: QueueType): Declaration {
  const { isAutoDelete, isExclusive } = given
  const table: Table = {
    'x-queue-type': classicProperty(given) ? 'classic' : defaultType,
    ...given.arguments,
  }
  const type = QUEUE_TYPES.find((each) => each === table['x-queue-type']) ?? 'classic'
  return { type, isDurable: given.isDurable && !isExclusive, isExclusive, isAutoDelete, arguments: table }
}

export function checkNewQueue(title: string, declaration: Declaration): void {
  const { arguments: table, type } = declaration
  checkExchangeArgument(title, table, 'x-dead-letter-exchange')
  const foreign: string[] = []
  for (const name of Object.keys(table)) {
    const setting = settingOfArgument(name)
    if (!setting) continue
    if (isSettingOf(type, name.slice(2))) checkArgument(title, table, name, setting.check)
    else foreign.push(name)
  }
  refuseArguments(title, type, table, foreign)
  if (table['x-dead-letter-exchange'] === undefined)
    checkArgument(title, table, 'x-dead-letter-routing-key', () => 'routing_key_but_no_dlx_defined')
  const property = type !== 'classic' && classicProperty(declaration)
  if (property) throw invalidRequest(`invalid property '${property}' for ${title}`)
}

export function checkSameQueue(title: string, received: Declaration, shape: QueueShape): void {
  const current = declarationOf(shape)
  const names = ['durable', 'auto_delete']
  for (const [key, { isLoose, isPolicyOnly }] of SETTINGS)
    if (!isLoose && !isPolicyOnly && isSettingOf(current.type, key)) names.push(`x-${key}`)
  const fieldsOf = (each: Declaration): Table => ({
    ...each.arguments,
    durable: each.isDurable,
    auto_delete: each.isAutoDelete,
  })
  checkEquivalent(title, names, { received: fieldsOf(received), current: fieldsOf(current) })
}

/** Lists the arguments that differ in a repeated declaration, but are tolerated and not applied. */
export function unappliedArguments({ arguments: received }: Declaration, shape: QueueShape): string[] {
  const current = declarationOf(shape).arguments
  return Object.keys(received).filter(
    (name) => settingOfArgument(name)?.isLoose && received[name] !== current[name],
  )
}

export function checkConsumer(title: string, type: QueueType, table: Table): void {
  refuseArguments(title, type, table, type === 'stream' ? ['x-priority'] : STREAM_CONSUMER_ARGUMENTS)
  checkArgument(title, table, 'x-priority', integer())
}

function refuseArguments(title: string, type: QueueType, table: Table, names: readonly string[]): void {
  const name = names.find((each) => table[each] !== undefined)
  if (name) throw invalidRequest(`invalid arg '${name}' for ${title} of queue type rabbit_${type}_queue`)
}

/** Returns the name of a queue's flag that only classic queues may have, if there is one. */
function classicProperty(queue: Omit<QueueDefinition, 'name'>): string | undefined {
  if (queue.isAutoDelete) return 'auto-delete'
  if (queue.isExclusive) return 'exclusive-owner'
  return queue.isDurable ? undefined : 'non-durable'
}
