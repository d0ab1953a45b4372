// The order of a broker's features decides two things. A replica gets the tables in it, and can stop after any of them,
// so a table must follow those that it refers to. And a new leader starts the features in it, so a feature must follow
// those whose state it reads. Older releases in the same group rely on both. Change these lists only to add an entry.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestSystem } from './harness/test-system.ts'

const words = (text: string): string[] => text.trim().split(/\s+/)

const TABLES = words(`
  topics topicPolicies startOffsets topicQueueMapping subscriptionGroup consumerOffset offsetChanges deletedLetters
  deviceUsers deviceRules delayOffset transactionOffset consumerFilter consumerOrderInfo messageRequestMode queueHolders
  slaveCommits restorePoint alerts ownAlerts producers catalogue kafkaGroups kafkaOffsets producerIds
  transactionOffsets transactionalIds transactionProgress kafkaGroupConfigs shareStates kafkaTopics kafkaUsedTopics
  tierClaim`)

/** For each hook, the classes that have it. Features that are object literals have no name, and are left out. */
const HOOKS = {
  follow: words(
    'LeftoverSweeper StartOffsetMover BrokerStats Deduplication ClientUpkeep LogTakeover QueueEngine',
  ),
  start: words(`
    TierState LeftoverSweeper StartOffsetMover CarryForward DeletedLetters ClosingQueues BrokerStats DelaySchedule TimerSchedule Transactions
    Deduplication PopService ClientUpkeep LateReaders QueueEngine KafkaState Deletions`),
  drain: words('Pulls PopRequests PopNotifications Confirmations LiteTopics'),
  stop: words('TimerSchedule Transactions Deduplication PopService LiteTopics QueueEngine Sessions'),
}

describe('the features of a server', () => {
  it('have their tables and hooks in the order of earlier releases', async (t) => {
    const { features, metadata } = (await TestSystem.start(t)).broker ?? assert.fail()
    assert.deepEqual(
      metadata.tables.map(({ fileName }) => fileName.replace('.json', '')),
      TABLES,
    )
    for (const [hook, expected] of Object.entries(HOOKS)) {
      const names = features.filter((each) => hook in each).map((each) => each.constructor.name)
      assert.deepEqual(
        names.filter((name) => name !== 'Object'),
        expected,
        hook,
      )
    }
  })
})
