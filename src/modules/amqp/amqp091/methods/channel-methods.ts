import { REFUSED, syncNeedOf } from '../../model/types/outcome.ts'
import { invalidRequest } from '../../model/types/vhost-error.ts'
import type { Channel } from '../channel/channel.ts'
import { Confirms } from '../channel/confirms.ts'
import { Transaction } from '../channel/transaction.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import { type Handlers, reply } from './handler.ts'

/** The handlers for channel methods, confirm mode and transactions. */
export const channelMethods: Handlers = {
  'channel.open': () => {
    throw new AmqpError('CHANNEL_ERROR', "second 'channel.open' seen")
  },

  'channel.flow': (channel, { active }) => {
    if (!active) throw new AmqpError('NOT_IMPLEMENTED', 'active=false')
    channel.send('channel.flow-ok', { active })
  },

  'access.request': (channel) => channel.send('access.request-ok', { ticket: 1 }),

  'confirm.select': (channel, { nowait }) => {
    if (channel.transaction) throw invalidRequest('cannot switch from tx to confirm mode')
    channel.confirms ??= new Confirms(channel)
    if (!nowait) channel.send('confirm.select-ok')
  },

  'tx.select': (channel) => {
    if (channel.confirms) throw invalidRequest('cannot switch from confirm to tx mode')
    channel.transaction ??= new Transaction(channel.session.peer)
    channel.send('tx.select-ok')
  },

  'tx.commit': (channel) => {
    const transaction = transactionOf(channel)
    const { publications } = transaction
    const routes = publications.map(({ route }) => route)
    // A commit with only acknowledgements skips the store, so that it works while the disk is full.
    const outcomes = routes.length > 0 ? channel.session.host.publisher.storeAll(routes, channel.session) : []
    transaction.clear()
    for (const [index, { isMandatory, route }] of publications.entries())
      channel.afterPublish({ isMandatory, message: route.message }, outcomes[index] ?? 0)
    const outcome = outcomes.reduce((all, each) => all | each, 0)
    if (outcome & REFUSED) throw invalidRequest('partial tx completion')
    channel.consuming?.unacked.commit()
    channel.needsSync = syncNeedOf(outcome) || channel.needsSync
    channel.needsReplicas = true
    return reply(channel, false, 'tx.commit-ok')
  },

  'tx.rollback': (channel) => {
    transactionOf(channel).clear()
    channel.consuming?.unacked.rollBack()
    channel.send('tx.rollback-ok')
  },
}

function transactionOf({ transaction }: Channel): Transaction {
  if (!transaction) throw invalidRequest('channel is not transactional')
  return transaction
}
