import { ClientError } from '../../client/client-error.ts'
import { CLOSED_COUNT, RequestCode } from '../../protocol/frame/request-code.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import { flag, required } from '../option.ts'
import { clientRows } from '../reports/client-list.ts'
import { ReportingCluster } from '../reports/reporting-cluster.ts'
import { done, type Verb, type VerbContext, verb } from '../verb.ts'

const closeVerb = verb('client', 'close', {
  about: 'close the connection of a client of any protocol',
  options: {
    address: required('address', 'address of the client, as `client list` shows it'),
    preview: flag('only show whose connection it is'),
  },
  positional: ['address'],
  needs: 'Only TernMQ 0.12.0 and later can close a connection.',
  api: { changes: true, record: 'ClosedConnection' },
  mcp: { about: 'Closes the connection of one client. Most clients reconnect.' },
  async run(context, { address, preview }) {
    if (preview) return done(await effectOf(context, address))
    const { cluster } = context
    // Ask all replicas to close the client, as it may be connected to a follower although the leader lists it.
    const { items, failure } = await listOfAll(context, await cluster.selectedBrokers({}), async (broker) => {
      const fields = { clientAddr: address }
      const { extFields } = await cluster.broker(broker.address, RequestCode.TERN_CLOSE_CONNECTION, fields)
      return Number(extFields[CLOSED_COUNT]) > 0 ? [broker] : []
    })
    if (items.length > 0) return done(`Closed the connection from ${address}.`, { address })
    const cause = failure ?? 'See ternmq client list'
    throw new ClientError('notFound', `No broker has a connection from ${address}. ${cause}.`)
  },
})

export const closeVerbs: readonly Verb[] = [closeVerb]

async function effectOf(context: VerbContext, address: string): Promise<string> {
  const found = await clientRows(new ReportingCluster(context), { contains: address })
  const rows = found.rows.filter((row) => row.address === address)
  const names = new Set(rows.map(({ client, protocol }) => `${client} (${protocol})`))
  const whose =
    names.size > 0 ? `Its client is ${[...names].join(', ')}.` : 'No listed client has this address.'
  return `This closes the connection from ${address}. ${whose} Its unacknowledged messages are delivered again, and most clients reconnect. Its connections to other brokers stay.`
}
