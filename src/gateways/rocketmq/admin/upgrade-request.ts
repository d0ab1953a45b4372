import { asChange, type Declarations } from '../../../auth/requests/declaration.ts'
import { onCluster } from '../../../auth/requests/rights.ts'
import { MqError } from '../../../base/errors.ts'
import { QUEUE_RULES } from '../../../base/release.ts'
import { fullDiskChange } from '../../../broker/admin/full-disk-change.ts'
import { RetentionAdoption } from '../../../broker/admin/retention-adoption.ts'
import type { Broker } from '../../../broker/broker.ts'
import { findingRuleChanges } from '../../../broker/exchanges/rule-changes.ts'
import { ADOPTION_LEVEL } from '../../../broker/retention/retention-rule.ts'
import { encodeAdoptions } from '../../../protocol/body/topic-retention.ts'
import { type Upgrade, upgradeObstacles } from '../../../protocol/body/upgrade-obstacles.ts'
import type { HandlerFamily, Request } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'

/** The wait for a broker that has just started. The command gives up after 3 s. */
const LOAD = { pauseMs: 50, countMax: 40 } as const

export const upgradeRequests = {
  TERN_RAISE_FEATURE_LEVEL: asChange(onCluster('Update')),
} satisfies Declarations

/**
 * The request of `ternmq cluster upgrade`. It checks the replicas again, because one may have changed since the
 * command has looked.
 * @param check throws if the sender may not change the group
 */
export function upgradeHandlers(broker: Broker, check: (request: Request) => void): HandlerFamily {
  return {
    [RequestCode.TERN_RAISE_FEATURE_LEVEL]: async (request) => {
      check(request)
      const upgrade = {
        level: request.integer('level'),
        ignoresAbsent: request.boolean('ignoresAbsent'),
        isForTables: request.boolean('isForTables'),
      }
      const [isDryRun, adopts] = [request.boolean('isDryRun'), request.boolean('adoptsRetention')]
      checkReplicas(broker, upgrade)
      const afterTopic = request.optionalText('afterTopic')
      const extFields = fullDiskChange(broker.store, upgrade.level)
      if (changesRules(broker, upgrade))
        Object.assign(extFields, await prepareRules(broker, isDryRun && !afterTopic))
      if (upgrade.level >= ADOPTION_LEVEL && !upgrade.isForTables) {
        await broker.migration.requireRoom(broker.replication)
        const adoption = new RetentionAdoption(broker)
        if (!adopts) await adoption.requireNone()
        else if (isDryRun)
          return {
            extFields,
            body: encodeAdoptions(await adoption.page(afterTopic ?? '')),
          }
        else await adoption.adoptAll()
        checkReplicas(broker, upgrade)
      }
      if (isDryRun) return { extFields }
      await raise(broker, upgrade)
      return {}
    },
  }
}

function changesRules({ queues }: Broker, { isForTables, level }: Upgrade): boolean {
  return !isForTables && level >= QUEUE_RULES.level && !queues.allowsNewRules
}

/** Waits for the queues. @returns the fields of the dry run @throws MqError busy */
async function prepareRules(
  { hosts, queues, scope }: Broker,
  listsQueues: boolean,
): Promise<Record<string, string>> {
  for (let left = LOAD.countMax; left > 0 && !queues.isServing; left--) await scope.sleep(LOAD.pauseMs)
  queues.checkServing()
  if (!listsQueues) return {}
  return { queueChanges: JSON.stringify(await scope.runner().run(findingRuleChanges(hosts.all()))) }
}

async function raise(broker: Broker, upgrade: Upgrade): Promise<void> {
  const adoptsRules = changesRules(broker, upgrade)
  if (upgrade.isForTables) broker.store.features.upgradeTables(upgrade.level)
  else broker.store.features.upgrade(upgrade.level)
  if (!adoptsRules) return
  broker.hosts.adoptNewRules()
  await broker.queues.stored(true)
}

function checkReplicas({ replication }: Broker, upgrade: Upgrade): void {
  const [obstacle] = replication ? upgradeObstacles(replication.status(), upgrade) : []
  if (obstacle !== undefined) throw new MqError('refused', obstacle)
}
