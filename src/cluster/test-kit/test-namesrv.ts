import { MqError } from '../../base/errors.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { encodeClusterInfo } from '../../protocol/body/cluster-info.ts'
import { type BrokerData, encodeTopicRouteData } from '../../protocol/body/topic-route-data.ts'
import { type CommandParts, EMPTY_BODY, type RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { silentLog } from '../../store/test-kit/test-store.ts'
import { PlacementCache } from '../placements.ts'

/** A placement cache in virtual time, with a NameServer whose tables a test writes. */
export class TestNamesrv {
  readonly clock = new VirtualClock(0)
  readonly host = { clock: this.clock, log: silentLog }
  readonly placements = new PlacementCache(this.host, { invoke: (_, command) => this.#respond(command) }, [
    'namesrv:9876',
  ])
  readonly brokersByTopic = new Map<string, string[]>([['orders', ['own']]])
  /** All registered brokers. */
  names = ['own']
  isDown = false
  routeCount = 0

  async #respond({ extFields }: Omit<CommandParts, 'opaque'>): Promise<RemotingCommand> {
    if (this.isDown) throw new MqError('connectionLost', 'the NameServer is down')
    const body = extFields?.topic === undefined ? this.#brokers() : this.#route(extFields.topic)
    const code = body === EMPTY_BODY ? ResponseCode.TOPIC_NOT_EXIST : ResponseCode.SUCCESS
    return { code, body, opaque: 0, flag: 1, language: 0, version: 0, extFields: {}, remark: undefined }
  }

  #brokers(): Buffer {
    const brokerAddrTable = new Map(this.names.map((name) => [name, brokerOf(name)]))
    return encodeClusterInfo({ brokerAddrTable, clusterAddrTable: new Map() })
  }

  #route(topic: string): Buffer {
    this.routeCount++
    const names = this.brokersByTopic.get(topic)
    if (!names) return EMPTY_BODY
    const queues = { readQueueNums: 1, writeQueueNums: 1, perm: 6, topicSysFlag: 0 }
    const queueDatas = names.map((brokerName) => ({ brokerName, ...queues }))
    return encodeTopicRouteData(
      { brokerDatas: names.map(brokerOf), queueDatas, filterServerTable: new Map() },
      'strict',
    )
  }
}

function brokerOf(brokerName: string): BrokerData {
  const brokerAddrs = new Map([[0, `${brokerName}:10911`]])
  return { cluster: 'TestCluster', brokerName, brokerAddrs, enableActingMaster: false }
}
