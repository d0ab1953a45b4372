import { messageOf } from '../../base/errors.ts'
import { withTimeout } from '../../base/with-timeout.ts'
import type { Broker } from '../../broker/broker.ts'
import { decodeTopicRouteData, encodeTopicRouteData } from '../../protocol/body/topic-route-data.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { ANSWER_MS, REQUEST_TIMEOUT_MS } from '../catalogue/survey.ts'
import type { Cluster } from '../cluster.ts'
import { registeredGroup } from '../registration/registered-members.ts'
import type { TopicUpload } from '../registration/topic-upload.ts'

/** First interval for polling a route. All polls take about 10 s, in which a tool calls the other servers. */
const POLL_MS_MIN = 10
const POLL_MS_MAX = 2000

/** A marker route without queues that this broker has left at one NameServer. */
interface MarkerRoute {
  readonly namesrv: string
  readonly upload: TopicUpload
  readonly wholeCount: number
  /** Whether this is the topic's newest watch. An older watch must not remove the marker route of a newer one. */
  isNewest(): boolean
}

/**
 * Distinguishes deleting a whole topic from deleting it at one broker. RocketMQ's tools send the same request for both,
 * but only the first is followed by DELETE_TOPIC_IN_NAMESRV. So this broker leaves a route without queues, and polls
 * it.
 */
export class RouteWatch {
  readonly #broker: Broker
  readonly #cluster: Cluster
  /** The callback of the newest watch, by topic. */
  readonly #newest = new Map<string, unknown>()

  constructor(broker: Broker, cluster: Cluster) {
    this.#broker = broker
    this.#cluster = cluster
  }

  /**
   * Starts to watch a topic's route. Resolves when the tool may get its response. Never rejects.
   * @param groups the groups that still have the topic. A tool calls the running ones itself
   * @param onDeleted called only if the whole topic was certainly deleted
   */
  async start(topic: string, groups: readonly string[], onDeleted: () => Promise<void>): Promise<void> {
    const { host, scope } = this.#broker
    const { namesrvAddrs, placements } = this.#cluster
    const warn = (error: unknown): void =>
      host.log.warn(
        { topic, error: messageOf(error) },
        'could not pass a deletion on to groups that are down',
      )
    const running = await withTimeout(host.clock, placements.masterNames(), ANSWER_MS).catch(warn)
    if (!running || groups.some((group) => running.includes(group))) return
    this.#newest.set(topic, onDeleted)
    const isNewest = (): boolean => !scope.isClosed && this.#newest.get(topic) === onDeleted
    const marks = namesrvAddrs.map((namesrv) => this.#leaveMarkerRoute(topic, namesrv, isNewest))
    const watches = marks.map((marking) =>
      marking.then(async (mark) => mark && (await this.#isDeleted(topic, mark)) && onDeleted()).catch(warn),
    )
    void Promise.all(watches).then(() => isNewest() && this.#newest.delete(topic))
    await scope.sleep(ANSWER_MS, Promise.allSettled(marks))
  }

  async #leaveMarkerRoute(
    topic: string,
    namesrv: string,
    isNewest: () => boolean,
  ): Promise<MarkerRoute | undefined> {
    const { client, registration } = this.#cluster
    const { catalogue, topics } = this.#broker
    const upload = registration.uploadTo(namesrv)
    // Register the topic's deletion first, or that registration would later remove the marker route.
    if (!(upload && (await upload.sendChanged())) || topics.get(topic)) return undefined
    const { fullUploadCount } = upload
    const queues = {
      brokerName: catalogue.group,
      readQueueNums: 0,
      writeQueueNums: 0,
      perm: 0,
      topicSysFlag: 0,
    }
    const body = encodeTopicRouteData(
      { brokerDatas: [], queueDatas: [queues], filterServerTable: new Map() },
      'strict',
    )
    // RocketMQ 4 lacks this request, but keeps the topic's former route, which also works as the marker route.
    await client.invoke(
      namesrv,
      { code: RequestCode.REGISTER_TOPIC_IN_NAMESRV, extFields: { topic }, body },
      REQUEST_TIMEOUT_MS,
    )
    return (await this.#isRouted(topic, namesrv))
      ? { isNewest, namesrv, upload, wholeCount: fullUploadCount }
      : undefined
  }

  async #isDeleted(topic: string, mark: MarkerRoute): Promise<boolean> {
    const { scope } = this.#broker
    for (let pauseMs = POLL_MS_MIN; pauseMs < POLL_MS_MAX; pauseMs *= 1.25) {
      await scope.sleep(pauseMs)
      if (!mark.isNewest()) return false
      if ((await this.#isRouted(topic, mark.namesrv)) === false)
        return (await this.#hasStayedRegistered(mark)) && mark.isNewest()
    }
    if (mark.isNewest()) mark.upload.markChanged(topic)
    await mark.upload.sendChanged()
    return false
  }

  /** Rules out other causes of a lost route: a NameServer restart, a lost broker entry, or a full registration. */
  async #hasStayedRegistered({ namesrv, upload, wholeCount }: MarkerRoute): Promise<boolean> {
    const { client, registration } = this.#cluster
    const members = await registeredGroup(client, namesrv, this.#broker.catalogue.group)
    return (
      members.get(MASTER_ID) === registration.claim.ownAddress &&
      upload.hasAll &&
      upload.fullUploadCount === wholeCount
    )
  }

  /** Whether a NameServer routes the topic to this group. Undefined if it refuses the request. */
  async #isRouted(topic: string, namesrv: string): Promise<boolean | undefined> {
    const command = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, extFields: { topic } }
    const { body, code } = await this.#cluster.client.invoke(namesrv, command, REQUEST_TIMEOUT_MS)
    if (code !== ResponseCode.SUCCESS) return code === ResponseCode.TOPIC_NOT_EXIST ? false : undefined
    return decodeTopicRouteData(body).queueDatas.some(
      ({ brokerName }) => brokerName === this.#broker.catalogue.group,
    )
  }
}
