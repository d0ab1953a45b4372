import { MqError } from '../../../../base/errors.ts'
import { ReportSlices } from '../../../../broker/admin/reports/report-page.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { contentOf, shownBytesOf } from '../../../amqp/admin/requests/message-content.ts'
import { readCount } from '../../../amqp/admin/requests/vhost-fields.ts'
import { requestedPage } from '../../../amqp/admin/requests/vhost-page.ts'
import { DEMAND_SHIFT } from '../../../amqp/model/types/outcome.ts'
import { BROWSED_BYTES_MAX } from '../../../amqp/model/types/vhost-reports.ts'
import { mqttModel } from '../../model/mqtt-model.ts'
import type { DeviceMessage, RetainedDeletion } from '../../model/types/admin-reports.ts'
import { SESSION_FORMAT } from '../../model/types/names.ts'
import { qosOf } from '../../model/types/options.ts'
import type { RetainedBranch } from '../../model/types/reports.ts'
import { filterOf, topicNameOf } from './message-fields.ts'
import type { SessionAdminRequest, SessionOperations } from './session-admin-request.ts'

type RequestName =
  `TERN_${'LIST_RETAINED_BRANCHES' | 'LIST_RETAINED' | 'DELETE_RETAINED' | 'PUBLISH_TO_SESSIONS'}`

/** The most retained messages that one request deletes, to stay within the tool's timeout. The tool repeats it. */
const DELETED_MAX = 20_000

export const messageOperations: SessionOperations<RequestName> = {
  TERN_LIST_RETAINED_BRANCHES(request, adminRequest) {
    // Remove only one slash, because a level can be empty: the branch `/` contains the message `/a`.
    const parent = (request.optionalText('branch') || undefined)?.replace(/\/$/, '')
    const branches = adminRequest.broker.feature(mqttModel).sessions.reports.branches(parent)
    return requestedPage(adminRequest.broker, request, {
      items: adminRequest.isRestricted ? readableBranches(branches, adminRequest) : branches,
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

  TERN_LIST_RETAINED(request, adminRequest) {
    const { broker } = adminRequest
    const [{ reports }, shownBytes] = [broker.feature(mqttModel).sessions, shownBytesOf(request)]
    return requestedPage(broker, request, {
      items: reports.retainedNames(filterOf(broker, request)),
      nameOf: (name) => name,
      isVisible: (name) => adminRequest.mayRead(name),
      bytesMax: BROWSED_BYTES_MAX,
      async rowOf(topicName): Promise<DeviceMessage | undefined> {
        const message = await reports.retained(topicName)
        // A message from a log topic also needs the permission for that topic.
        if (!message || !adminRequest.sender.permit.mayReceive(topicName, message)) return undefined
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

  async TERN_DELETE_RETAINED(request, adminRequest): Promise<RetainedDeletion> {
    const { broker, sender } = adminRequest
    const slices = new ReportSlices(broker)
    let [messages, kept] = [0, 0]
    for (const name of broker.feature(mqttModel).sessions.reports.retainedNames(filterOf(broker, request))) {
      if (name !== undefined && sender.permit.mayPublish(name))
        messages += Number(broker.feature(mqttModel).sessions.deleteRetained(name))
      else if (name !== undefined && adminRequest.mayRead(name)) kept++
      if (messages === DELETED_MAX) return { messages, isComplete: false }
      if (slices.isDue()) await slices.pause()
    }
    if (kept > 0) throw adminRequest.deny(`delete ${kept} of the retained messages. Any others were deleted`)
    return { messages, isComplete: true }
  },

  async TERN_PUBLISH_TO_SESSIONS(request, adminRequest) {
    const { broker, caller, sender } = adminRequest
    adminRequest.requireMqttPort()
    const message = new QueueMessage()
    message.format = SESSION_FORMAT
    message.key = topicNameOf(broker, request)
    message.setBody(request.body)
    const qos = qosOf(readCount(request, 'qos', 2) ?? 1)
    caller.admitSend({}, 1, message.wholeBytes)
    const result = broker.feature(mqttModel).sessions.publish(message, qos, request.boolean('retain'), sender)
    if (result === 'denied') throw adminRequest.deny(`publish to '${message.key}'`)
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

/** Recounts each branch without the names that the user may not read. Yields undefined where it may be paused. */
function* readableBranches(
  branches: Iterable<RetainedBranch>,
  adminRequest: SessionAdminRequest,
): Iterable<RetainedBranch | undefined> {
  for (const { bytes, name } of branches) {
    let count = 0
    for (const below of adminRequest.broker.feature(mqttModel).sessions.reports.retainedNames(`${name}/#`)) {
      if (below !== undefined && adminRequest.mayRead(below)) count++
      yield undefined
    }
    yield { name, count, bytes: adminRequest.mayRead(name) ? bytes : 0 }
  }
}
