import { Checkbox, Group, List, NativeSelect, SimpleGrid, TextInput } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import { useVerb } from '../../api/queries.ts'
import { acrossBrokers } from '../../parts/across-brokers.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Notice, Pill } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'

/** RocketMQ's names, which commands and files have too. */
export const ACTIONS: readonly string[] = ['Pub', 'Sub', 'Get', 'List', 'Create', 'Update', 'Delete']

interface Policy {
  readonly broker: string
  readonly subject: string
  /** `Custom` or `Default` for a policy. Otherwise `Role`, `RabbitMQ` or `Device`. */
  readonly policy: string
  readonly resource: string
  readonly actions: string
  readonly decision: string
  readonly from: string
}

export function Policies(): ReactNode {
  const query = useVerb<Policy>('acl list')
  return (
    <VerbPanel title={t('Policies')} query={query} actions={query.isSuccess && <GrantButton user="" />}>
      {(rows) => (
        <DataTable
          label={t('Policies')}
          empty={t('No policies exist, so only super users may do something.')}
          rows={acrossBrokers(rows)}
          searched={['subject', 'resource', 'actions']}
          keyOf={(policy) => JSON.stringify(policy)}
          columns={[
            { title: t('User'), key: 'subject', kind: 'long' },
            { title: t('Resource'), key: 'resource', kind: 'long' },
            { title: t('Operations'), key: 'actions', kind: 'long' },
            {
              title: t('Decision'),
              key: 'decision',
              cell: ({ decision }) => <Decision isAllowed={decision === 'Allow'} />,
            },
            { title: t('Source addresses'), key: 'from', kind: 'long', cell: ({ from }) => from || t('Any') },
            { title: t('Brokers'), key: 'broker' },
            { title: t('Actions'), kind: 'actions', cell: revokeButtonOf },
          ]}
        />
      )}
    </VerbPanel>
  )
}

export function Decision({ isAllowed }: { readonly isAllowed: boolean }): ReactNode {
  return isAllowed ? <Pill tone="good">{t('Allowed')}</Pill> : <Pill tone="bad">{t('Denied')}</Pill>
}

function revokeButtonOf(policy: Policy): ReactNode {
  if (policy.policy !== 'Custom' && policy.policy !== 'Default')
    return (
      <ChangeButton look="row" label={t('Remove all')} title={t('Remove all')}>
        <ChangeForm
          verb="acl revoke"
          input={{ subject: policy.subject }}
          confirm={policy.subject}
          action={t('Remove')}
        >
          <Notice tone="warning">
            {t('This removes all policies, roles, permissions for virtual hosts and MQTT rules of {user}.', {
              user: policy.subject,
            })}
          </Notice>
        </ChangeForm>
      </ChangeButton>
    )
  return (
    <ChangeButton look="row" label={t('Remove')} title={t('Remove policy')}>
      <RevokeForm policy={policy} />
    </ChangeButton>
  )
}

/** Other brokers can have another policy for the resource, in another row. */
function RevokeForm({ policy: { subject, resource } }: { readonly policy: Policy }): ReactNode {
  const removed = usePolicies(subject, resource)
  return (
    <ChangeForm verb="acl revoke" input={{ subject, resource }} confirm={subject} action={t('Remove')}>
      <Notice tone="warning">
        {t('This removes the policy of {user} for {resource} on all brokers:', { user: subject, resource })}
      </Notice>
      <List size="sm">
        {removed.map(policyText).map((line) => (
          <List.Item key={line}>{line}</List.Item>
        ))}
      </List>
    </ChangeForm>
  )
}

export function GrantButton({ user }: { readonly user: string }): ReactNode {
  return (
    <ChangeButton look="row" label={t('Add policy')}>
      <GrantForm user={user} />
    </ChangeButton>
  )
}

function GrantForm({ user }: { readonly user: string }): ReactNode {
  const { values, text, set } = useFields({
    user,
    resources: '',
    actions: '',
    decision: 'Allow',
    sourceIps: '',
  })
  const { user: name, ...policy } = values
  const subject = /^(User|Role):/.test(name.trim()) ? name.trim() : `User:${name.trim()}`
  const replaced = usePolicies(subject, values.resources)
  // the consent is for these policies only
  const [consent, setConsent] = useState('')
  const isAgreed = consent === JSON.stringify(replaced)
  const obstacle =
    replaced.length > 0 && !isAgreed
      ? t('A user has one policy per resource. Saving replaces the present one, also a denial.')
      : undefined
  const decisions = [
    { value: 'Allow', label: t('Allowed') },
    { value: 'Deny', label: t('Denied') },
  ]
  return (
    <ChangeForm verb="acl grant" input={{ ...policy, subject }} action={t('Save')} obstacle={obstacle}>
      <TextInput
        label={t('User')}
        description={t('For a role, write Role:name.')}
        required
        {...text('user')}
      />
      <TextInput
        data-autofocus
        label={t('Resources')}
        description={t('A consumer needs Sub for its topics and for its group.')}
        placeholder="Topic:orders*,Group:billing,Queue:jobs,Mqtt:home/#"
        required
        {...text('resources')}
      />
      <Checkbox.Group
        label={t('Operations')}
        required
        value={values.actions.split(',').filter(Boolean)}
        onChange={(actions) => set('actions', actions.join(','))}
      >
        <Group mt={4} gap="sm">
          {[...ACTIONS, 'All'].map((action) => (
            <Checkbox key={action} value={action} label={action} />
          ))}
        </Group>
      </Checkbox.Group>
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <NativeSelect label={t('Decision')} data={decisions} {...text('decision')} />
        <TextInput label={t('Source addresses')} placeholder={t('Any')} {...text('sourceIps')} />
      </SimpleGrid>
      {replaced.length > 0 && (
        <Checkbox
          label={t('Replace the present policy')}
          description={replaced.map(policyText).join('; ')}
          checked={isAgreed}
          onChange={({ target }) => setConsent(target.checked ? JSON.stringify(replaced) : '')}
        />
      )}
    </ChangeForm>
  )
}

/** The policies that the user has for these resources. Brokers accept their types in any letter case. */
function usePolicies(subject: string, resources: string): Policy[] {
  const keyOf = (resource: string): string => resource.trim().replace(/^\w+:/, (type) => type.toLowerCase())
  const keys = resources.split(',').map(keyOf)
  const rows = useVerb<Policy>('acl list').data?.rows ?? []
  return acrossBrokers(rows.filter((row) => row.subject === subject && keys.includes(keyOf(row.resource))))
}

function policyText({ actions, broker, decision, from, resource }: Policy): string {
  const verdict = decision === 'Allow' ? t('Allowed') : t('Denied')
  return `${resource}: ${verdict} ${actions}${from && ` (${from})`} · ${broker}`
}
