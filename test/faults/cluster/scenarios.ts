import { KafkaLoad } from '../kafka-load.ts'
import { AmqpLoad } from './amqp-load.ts'
import { keeperDown } from './catalogue/keeper-down.ts'
import { replaceMachines } from './catalogue/replace-machines.ts'
import { checkerCases } from './checker-cases.ts'
import { exactlyOnce } from './commits/exactly-once.ts'
import { TallyJobs } from './commits/tally-jobs.ts'
import { rollingRestart, shortPauses, twoGroups } from './default-clients.ts'
import { MqttLoad } from './mqtt-load.ts'
import { partitions } from './partitions.ts'
import { powerCuts } from './power-cuts.ts'
import { queueKills } from './queue-kills.ts'
import { registrations } from './registrations.ts'
import type { Scenario } from './scenario.ts'
import { underFaults } from './under-faults.ts'
import { whileSorting } from './while-sorting.ts'

/** All scenarios, in the order in which they run. */
export const scenarios: readonly Scenario[] = [
  { name: 'checker', about: 'Porcupine rejects wrong histories', run: checkerCases },
  { name: 'nameservers', about: "mqadmin clusterList, also at RocketMQ's NameServer", run: registrations },
  { name: 'faults', about: 'faults of the leader under load, with an audit and Porcupine', run: underFaults },
  { name: 'sorting', about: 'kills and changes of the leader while segments are written', run: whileSorting },
  {
    name: 'queues',
    about: 'kills and changes of the leader under the load of amqplib',
    run: (lab, plan) => queueKills(lab, plan, AmqpLoad),
  },
  {
    name: 'mqtt',
    about: 'the same under the load of mqtt.js',
    isLong: true,
    run: (lab, plan) => queueKills(lab, plan, MqttLoad),
  },
  { name: 'pauses', about: 'a SIGSTOP of 500 ms starts no election', isLong: true, run: shortPauses },
  { name: 'rolling', about: 'no send fails in a rolling restart', isLong: true, run: rollingRestart },
  { name: 'two-groups', about: 'no send fails while a leader is killed', isLong: true, run: twoGroups },
  {
    name: 'replace',
    about: 'machines are replaced, with a fault at each step',
    isLong: true,
    install: KafkaLoad.install,
    run: replaceMachines,
  },
  {
    name: 'keeper-down',
    about: 'clients work without the keeper of the catalogue',
    isLong: true,
    install: KafkaLoad.install,
    run: keeperDown,
  },
  {
    name: 'partitions',
    about: 'broken networks under the load of all protocols, with the order of each key',
    isLong: true,
    install: KafkaLoad.install,
    run: partitions,
  },
  {
    name: 'power-cuts',
    about: 'one, two and all machines lose their power under the same load',
    isLong: true,
    install: KafkaLoad.install,
    run: powerCuts,
  },
  {
    name: 'exactly-once',
    about: 'Kafka Streams and Flink over three groups, with faults at each step of a commit',
    isLong: true,
    install: TallyJobs.install,
    run: exactlyOnce,
  },
]
