import { MqError } from '../../../../base/errors.ts'
import { ReportSlices } from '../../../../broker/admin/reports/report-page.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { countOf } from '../../../amqp/admin/requests/host-fields.ts'
import { hostPage } from '../../../amqp/admin/requests/host-page.ts'
import { contentOf, shownBytesOf } from '../../../amqp/admin/requests/message-content.ts'
import { BROWSED_BYTES_MAX } from '../../../amqp/model/types/host-reports.ts'
import { DEMAND_SHIFT } from '../../../amqp/model/types/outcome.ts'
import { mqttModel } from '../../model/mqtt-model.ts'
import type { DeviceMessage, RetainedDeletion } from '../../model/types/admin-reports.ts'
import { SESSION_FORMAT } from '../../model/types/names.ts'
import { qosOf } from '../../model/types/options.ts'
import type { RetainedBranch } from '../../model/types/reports.ts'
import { filterOf, topicNameOf } from './message-fields.ts'
import type { SessionOperations, SessionVisit } from './session-visit.ts'

type Name = `TERN_${'LIST_RETAINED_BRANCHES' | 'LIST_RETAINED' | 'DELETE_RETAINED' | 'PUBLISH_TO_SESSIONS'}`

/** Keeps a request within the timeout of its tool, which then sends it again. */
const DELETED_MAX = 20_000

export const messageOperations: SessionOperations<Name> = {
  TERN_LIST_RETAINED_BRANCHES(request, visit) {
    // a level can be empty: the branch `/` has the message `/a`
    const parent = (request.optionalText('branch') || undefined)?.replace(/\/$/, '')
    const branches = visit.broker.feature(mqttModel).sessions.reports.branches(parent)
    return hostPage(visit.broker, request, {
      items: visit.isRestricted ? readable(branches, visit) : branches,
      nameOf: ({ name }) => name,
      isVisible: ({ count }) => count > 0,
      rowOf: ({ bytes, count, name }) => ({
        topicName: name,
        branch: count > Math.sign(bytes) ? `${name}/` : name,
        messages: count,
        bodyBytes: bytes || undefined,
      }),
    })
  },

  TERN_LIST_RETAINED(request, visit) {
    const { broker } = visit
    const [{ reports }, shownBytes] = [broker.feature(mqttModel).sessions, shownBytesOf(request)]
    return hostPage(broker, request, {
      items: reports.retainedNames(filterOf(broker, request)),
      nameOf: (name) => name,
      isVisible: (name) => visit.mayRead(name),
      bytesMax: BROWSED_BYTES_MAX,
      async rowOf(topicName): Promise<DeviceMessage | undefined> {
        const message = await reports.retained(topicName)
        if (!message) return undefined
        const content = contentOf(broker, message, shownBytes)
        return {
          topicName,
          qos: qosOf(message.note),
          isRetained: true,
          receivedMs: message.storedMs,
          ...content,
        }
      },
    })
  },

  async TERN_DELETE_RETAINED(request, visit): Promise<RetainedDeletion> {
    const { broker, sender } = visit
    const slices = new ReportSlices(broker)
    let [messages, kept] = [0, 0]
    for (const name of broker.feature(mqttModel).sessions.reports.retainedNames(filterOf(broker, request))) {
      if (name !== undefined && sender.permit.mayPublish(name))
        messages += Number(broker.feature(mqttModel).sessions.deleteRetained(name))
      else if (name !== undefined && visit.mayRead(name)) kept++
      if (messages === DELETED_MAX) return { messages, isComplete: false }
      if (slices.isDue()) await slices.pause()
    }
    if (kept > 0) throw visit.deny(`delete ${kept} of the retained messages. Any others were deleted`)
    return { messages, isComplete: true }
  },

  async TERN_PUBLISH_TO_SESSIONS(request, visit) {
    const { broker, caller, sender } = visit
    visit.requirePort()
    const message = new QueueMessage()
    message.format = SESSION_FORMAT
    message.key = topicNameOf(broker, request)
    message.setBody(request.body)
    const qos = qosOf(countOf(request, 'qos', 2) ?? 1)
    caller.admitSend({}, 1, message.wholeBytes)
    const result = broker.feature(mqttModel).sessions.publish(message, qos, request.boolean('retain'), sender)
    if (result === 'denied') throw visit.deny(`publish to '${message.key}'`)
    if (result === 'accepted' || result === 'noSubscribers') {
      const demands = broker.feature(mqttModel).sessions.outcome >> DEMAND_SHIFT
      if (demands !== 0) await broker.queues.stored(demands)
      return { isRouted: result === 'accepted' }
    }
    throw new MqError(
      'refused',
      result === 'invalid'
        ? 'the message is not valid'
        : 'the broker has reached its limit of retained messages',
    )
  },
}

/** Counts each branch again without the names that the user may not read. Undefined is a step of that work. */
function* readable(
  branches: Iterable<RetainedBranch>,
  visit: SessionVisit,
): Iterable<RetainedBranch | undefined> {
  for (const { bytes, name } of branches) {
    let count = 0
    for (const below of visit.broker.feature(mqttModel).sessions.reports.retainedNames(`${name}/#`)) {
      if (below !== undefined && visit.mayRead(below)) count++
      yield undefined
    }
    yield { name, count, bytes: visit.mayRead(name) ? bytes : 0 }
  }
}
