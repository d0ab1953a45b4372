import { booleanField, count, listOf, objectOf, text, timeFields } from './fields.ts'

const commonListFields = { cluster: text(), problem: text() }
const memberCounts = { members: count(), up: count('members that serve clients') }
const applied = count('the last revision of the catalogue that it has applied')
const state = text('running, cancelling, done or cancelled')

/** The result schemas of the commands that show, grow and shrink a cluster. */
export const operationShapes = {
  OperationPlan: objectOf({
    id: count('the number of the operation. Absent in a preview, and if there is nothing to do'),
    title: text(),
    steps: listOf(text('a step, for people')),
    notes: listOf(text('what else to know or do')),
    state,
    isMissing: booleanField('there was nothing to delete'),
  }),
  BrokerGroup: objectOf({
    ...commonListFields,
    ...{ broker: text(), state: text('active, draining or drained'), ...memberCounts, applied },
    health: text('up, degraded, behind, noLeader, waiting, down or unreachable'),
    ...{
      leader: text('its address'),
      machine: text('of the leader'),
      isKeeper: booleanField(),
      takesTopics: booleanField(),
      slots: count('its coordinator slots, of 1,024. Absent outside a Kafka cluster'),
    },
  }),
  BrokerGroupMember: objectOf({
    ...commonListFields,
    ...{ broker: text(), member: text('none for a master'), machine: text(), address: text() },
    ...{ health: text('up, waiting, down or unknown'), isLeader: booleanField(), applied },
  }),
  Machine: objectOf({
    ...commonListFields,
    ...{
      machine: text(),
      zone: text(),
      ...memberCounts,
      leaders: count(),
      brokers: text('names of its members'),
    },
    health: text('up, degraded, down or unknown'),
    state: text('active, draining, drained or unsupervised'),
  }),
  Operation: objectOf({
    ...{ id: count(), operation: text('its title'), type: text('its command, such as balance'), state },
    ...{ done: count('finished steps, while it runs'), steps: count('all steps, while it runs') },
    bytesLeft: count('an estimate of what it must still copy'),
    ...{ ...timeFields('started', 'when it began'), ...timeFields('ended', 'when it ended') },
    waitsFor: listOf(text('a sentence')),
  }),
}
