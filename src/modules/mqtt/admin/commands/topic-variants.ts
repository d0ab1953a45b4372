import { variant } from '../../../../admin/variants.ts'
import { record, type VerbVariants } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { BODY_BYTES } from '../../../amqp/admin/commands/vhost-rows.ts'
import { sessionCalls } from '../calls.ts'
import { askSessions } from './session-calls.ts'
import { tailFilter } from './tail.ts'

interface Input {
  readonly broker?: string
  readonly body?: string
  readonly max?: number
}

/** What the commands for topics do for a name such as `Mqtt:home/lamp`. */
export const topicVariants: VerbVariants = {
  tail: variant(['broker', 'max'], (context, topicFilter, { broker, max }: Input) =>
    tailFilter(context, { topicFilter, broker, max, bodyBytes: BODY_BYTES }),
  ),

  'message send': variant(['broker', 'body'], async (context, topicName, { body, broker }: Input) => {
    if (body === undefined) throw new ClientError('invalidParameter', 'Missing body: give a text.')
    const [code, fields] = [sessionCalls.TERN_PUBLISH_TO_SESSIONS, { topicName, broker, qos: 1 }]
    const { isRouted } = await askSessions<{ isRouted: boolean }>(context, code, fields, Buffer.from(body))
    if (!isRouted) context.warn('The message has no subscribers.')
    return record({ status: 'SEND_OK', topic: `Mqtt:${topicName}` })
  }),
}
