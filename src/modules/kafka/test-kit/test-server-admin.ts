import type { AccountAdmin } from '../../../auth/account-admin.ts'
import type { ServerAdmin } from '../gateway/kafka-parts.ts'

/** A server without others, whose settings are only kept. */
export class TestServerAdmin implements ServerAdmin {
  accounts: AccountAdmin | undefined
  isClientLocal = true
  readonly settings: Record<string, string> = {}
  readonly others: ServerAdmin['others'] = { changePolicies: async () => [], changeSetting: async () => [] }
  readonly config: ServerAdmin['config'] = {
    properties: () => this.settings,
    checkQuotas: () => undefined,
    mayChange: () => this.isClientLocal,
    change: (texts) => {
      Object.assign(this.settings, Object.fromEntries(texts))
      return []
    },
  }
}
