import { asChange, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import { fullDiskChange } from '../../../../broker/admin/full-disk-change.ts'
import { RetentionAdoption } from '../../../../broker/admin/retention-adoption.ts'
import { prepareUpgrade, upgradeEffectsOf } from '../../../../broker/admin/upgrade-feature.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { ADOPTION_LEVEL } from '../../../../broker/retention/retention-rule.ts'
import { encodeRetentionChanges } from '../../../../protocol/body/topic-retention.ts'
import { type UpgradeRequest, upgradeObstacles } from '../../../../protocol/body/upgrade-obstacles.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

export const upgradeRequests = {
  TERN_RAISE_FEATURE_LEVEL: asChange(onCluster('Update')),
} satisfies RequestDeclarations

/**
 * Handles `ternmq cluster upgrade`. Checks the replicas again, because one may have changed since the command's check.
 * @param check throws if the sender may not change the broker group
 */
export function upgradeHandlers(broker: Broker, check: (request: Request) => void): HandlersByCode {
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
      if (!afterTopic) Object.assign(extFields, await upgradeEffectsOf(broker.features, upgrade))
      if (upgrade.level >= ADOPTION_LEVEL && !upgrade.isForTables) {
        await broker.retention.migration.requireRoom(broker.replication)
        const adoption = new RetentionAdoption(broker)
        if (!adopts) await adoption.requireAllAdopted()
        else if (isDryRun)
          return {
            extFields,
            body: encodeRetentionChanges(await adoption.page(afterTopic ?? '')),
          }
        else await adoption.adoptAll()
      }
      if (isDryRun) return { extFields }
      await prepareUpgrade(broker.features, upgrade)
      checkReplicas(broker, upgrade)
      raiseFeatureLevel(broker, upgrade)
      return {}
    },
  }
}

function raiseFeatureLevel({ queues, store }: Broker, { isForTables, level }: UpgradeRequest): void {
  if (isForTables) store.features.upgradeTables(level)
  else store.features.upgrade(level)
  queues.refreshRules()
}

function checkReplicas({ replication }: Broker, upgrade: UpgradeRequest): void {
  const [obstacle] = replication ? upgradeObstacles(replication.status(), upgrade) : []
  if (obstacle !== undefined) throw new MqError('refused', obstacle)
}
