import type { Verb } from '../verb.ts'
import { aclCopyVerbs } from './acl-copy-verbs.ts'
import { aclRightsVerbs } from './acl-rights-verbs.ts'
import { aclTestVerb } from './acl-test-verb.ts'
import { aclUserVerbs } from './acl-user-verbs.ts'

/** The hint for ACL commands, because RocketMQ without ACL 2.0 returns an unclear error. */
const requirementHint =
  'Users and permissions require ACL 2.0: set authenticationEnabled and authorizationEnabled on the broker. RocketMQ also requires its two metadata providers.'

export const aclVerbs: readonly Verb[] = [
  ...[...aclUserVerbs, ...aclRightsVerbs, ...aclCopyVerbs].map(
    (each): Verb => ({ ...each, needs: requirementHint, needsCodes: ['notSupported', 'refused'] }),
  ),
  aclTestVerb,
]
