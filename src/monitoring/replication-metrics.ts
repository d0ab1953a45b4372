import type { Metric, Sample } from '../base/metric.ts'
import type { Broker } from '../broker/broker.ts'
import type { ReplicaStatus, ReplicationStatus } from '../protocol/body/replication-status.ts'

interface Source {
  readonly broker: Broker
  readonly replication: ReplicationStatus | undefined
}

/**
 * Metrics of replication. A master reports all its slaves. A slave reports itself too, so that its
 * state is known while the master is down. Raft groups have their own metrics, as their roles change.
 */
export const replicationMetrics: readonly Metric<Source>[] = [
  {
    name: 'ternmq_slaves_connected',
    help: 'Slaves that copy the log of this master',
    kind: 'gauge',
    // Declare a label, so that a slave reports no sample. A metric without labels would report 0 there.
    labels: ['broker_role'],
    samples: ({ replication }) => {
      if (!replication || replication.raft || replication.role === 'SLAVE') return []
      const connected = replication.slaves.filter(({ problem }) => problem === '').length
      return [{ labels: { broker_role: replication.role }, value: connected }]
    },
  },
  slaveGauge(
    'ternmq_slave_in_sync',
    '1 if a slave has all messages of its master that are older than 5 s',
    (slave) => Number(slave.isInSync),
  ),
  slaveGauge(
    'ternmq_slave_diverged',
    '1 if a slave has messages that its master does not have, and is refused',
    (slave) => Number(slave.isDiverged),
  ),
  slaveGauge(
    'ternmq_slave_lag_bytes',
    'Bytes of the log that a connected slave does not have',
    (slave, isOwn) => (isOwn || slave.problem !== '' ? undefined : slave.lagBytes),
  ),
  slaveGauge(
    'ternmq_slave_lag_seconds',
    'Age of the oldest message that a connected slave does not have',
    (slave, isOwn) => (isOwn || slave.problem !== '' ? undefined : slave.lagMs / 1000),
  ),
  {
    name: 'ternmq_master_contact_age_seconds',
    help: 'Time since this slave has last received something from its master, which sends every 5 s',
    kind: 'gauge',
    labels: ['slave'],
    samples: ({ broker, replication }) => {
      if (replication?.role !== 'SLAVE' || replication.raft) return []
      const { masterReadMs, self } = replication
      const ageMs = masterReadMs === 0 ? self.lagMs : broker.host.clock.nowMs() - masterReadMs
      return [{ labels: { slave: self.address }, value: Math.max(ageMs, 0) / 1000 }]
    },
  },
]

/**
 * Creates a gauge with one sample per slave.
 * @param value returns undefined to omit a slave. `isOwn` is true if the slave reports itself
 */
function slaveGauge(
  name: string,
  help: string,
  value: (slave: ReplicaStatus, isOwn: boolean) => number | undefined,
): Metric<Source> {
  const samples = ({ replication }: Source): Sample[] => {
    if (!replication || replication.raft) return []
    const isOwn = replication.role === 'SLAVE'
    return (isOwn ? [replication.self] : replication.slaves).flatMap((slave) => {
      const present = value(slave, isOwn)
      return present === undefined ? [] : [{ labels: { slave: slave.address }, value: present }]
    })
  }
  return { name, help, kind: 'gauge', labels: ['slave'], samples }
}
