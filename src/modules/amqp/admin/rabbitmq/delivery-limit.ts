/** The operator policy that lifts the limits for a move. An import leaves it out. */
export const LIFTING_POLICY = 'ternmq-take'

/** The fields of a queue in the management API. */
export interface LimitedQueue {
  readonly vhost: string
  readonly type?: string
  readonly arguments?: { readonly 'x-delivery-limit'?: number }
  /** Missing while RabbitMQ has no statistics of the queue. */
  readonly effective_policy_definition?: { readonly 'delivery-limit'?: number }
}

const RISK = 'RabbitMQ would drop those at their delivery limit if this command were killed.'
const ACCEPT = 'add --ignore-delivery-limit'

/**
 * Why a queue must not be read; undefined if a requeue drops nothing. RabbitMQ 4 has a default limit, and a negative one
 * lifts only that.
 */
export function deliveryLimitRefusal(queue: LimitedQueue, version: string): string | undefined {
  if (queue.type !== 'quorum') return undefined
  const policy = queue.effective_policy_definition
  const own = queue.arguments?.['x-delivery-limit']
  if (own !== undefined && own >= 0)
    return `${RISK} No policy lifts x-delivery-limit. Let its consumers empty it at the source, or ${ACCEPT}`
  const limit = policy?.['delivery-limit'] ?? own
  if (version.startsWith('3.'))
    return policy && limit === undefined
      ? undefined
      : `${RISK} Remove delivery-limit from its policies, or ${ACCEPT}`
  if (policy && limit !== undefined && limit < 0) return undefined
  return (
    `${RISK} Lift the limit, wait 10 s until RabbitMQ reports that, and repeat the command, or ${ACCEPT}. To lift it: rabbitmqctl set_operator_policy ` +
    `-p '${queue.vhost}' --priority 1000 --apply-to quorum_queues ${LIFTING_POLICY} '.*' '{"delivery-limit":-1}'`
  )
}
