import { catalogueSchedules, scaleSchedules } from './catalogue/catalogue-schedules.ts'
import { clusterSchedules } from './cluster/cluster-schedules.ts'
import { grpcSchedules } from './grpc/grpc-schedules.ts'
import { jmsSchedules } from './jms/jms-schedules.ts'
import { kafkaSchedules } from './kafka/kafka-schedules.ts'
import { mqttSchedules } from './mqtt/mqtt-schedules.ts'
import { queueSchedules } from './queues/queue-schedules.ts'
import { raftSchedules } from './raft/raft-schedules.ts'
import { replicationSchedules } from './replication/replication-schedules.ts'
import { retentionSchedules } from './retention/retention-schedules.ts'
import type { ScheduleKind } from './schedule-kind.ts'
import { spreadSchedules } from './spread/spread-schedules.ts'
import { storeSchedules } from './store/store-schedules.ts'
import { tieringSchedules } from './tiering/tiering-schedules.ts'

/** All kinds, in the order in which they run. */
export const scheduleKinds: readonly ScheduleKind[] = [
  storeSchedules,
  replicationSchedules,
  clusterSchedules,
  raftSchedules,
  kafkaSchedules,
  spreadSchedules,
  grpcSchedules,
  retentionSchedules,
  tieringSchedules,
  queueSchedules,
  mqttSchedules,
  jmsSchedules,
  catalogueSchedules,
  scaleSchedules,
]

/** @throws RangeError if there is no kind of this name */
export function scheduleKind(name: string): ScheduleKind {
  const kind = scheduleKinds.find((each) => each.name === name)
  if (!kind) throw new RangeError(`--only: there is no part ${name}`)
  return kind
}
