import { Checkbox, Group, Text, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Input } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import { useSession } from '../../api/session.ts'
import { acrossBrokers } from '../../parts/across-brokers.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Notice, Pill } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'
import { GrantButton } from './policies.tsx'

interface User {
  readonly broker: string
  readonly user: string
  readonly type: string
  readonly status: string
  readonly roles?: string
  readonly isExternal?: boolean
}

export function Users(): ReactNode {
  const query = useVerb<User>('acl users')
  const create = query.isSuccess && (
    <ChangeButton look="row" label={t('Create user')}>
      <UserForm />
    </ChangeButton>
  )
  return (
    <VerbPanel title={t('Users')} query={query} actions={create}>
      {(rows) => (
        <DataTable
          label={t('Users')}
          empty={t('No users exist.')}
          rows={acrossBrokers(rows)}
          searched={['user']}
          order={{ key: 'user', direction: 'ascending' }}
          keyOf={({ user, broker }) => `${user} ${broker}`}
          columns={[
            { title: t('User'), key: 'user', kind: 'long' },
            {
              title: t('Type'),
              key: 'type',
              cell: typeTextOf,
            },
            { title: t('Roles'), key: 'roles', kind: 'long' },
            {
              title: t('State'),
              key: 'status',
              cell: ({ status }) =>
                status === 'disable' ? (
                  <Pill tone="warning">{t('Disabled')}</Pill>
                ) : (
                  <Pill tone="good">{t('Enabled')}</Pill>
                ),
            },
            { title: t('Brokers'), key: 'broker' },
            { title: t('Actions'), kind: 'actions', cell: (user) => <Actions user={user} /> },
          ]}
        />
      )}
    </VerbPanel>
  )
}

function Actions({ user }: { readonly user: User }): ReactNode {
  const name = user.user
  return (
    <Group gap={6} justify="flex-end">
      <GrantButton user={name} />
      <ChangeButton look="row" label={t('Edit')} title={t('Edit user {user}', { user: name })}>
        <UserForm user={user} />
      </ChangeButton>
      <ChangeButton look="row" label={t('Delete')} title={t('Delete user {user}', { user: name })}>
        <ChangeForm verb="acl delete-user" input={{ username: name }} confirm={name} action={t('Delete')}>
          <Notice tone="warning">
            {t('This deletes the user and its policies. Its clients are refused from now on.')}
          </Notice>
          <OwnUserNotice name={name} />
        </ChangeForm>
      </ChangeButton>
    </Group>
  )
}

function OwnUserNotice({ name }: { readonly name: string | undefined }): ReactNode {
  if (useSession().data?.user !== name || name === undefined) return null
  return <Notice tone="warning">{t('This is your own user. You cannot undo this change yourself.')}</Notice>
}

/** Creates a user, or changes the given one. */
function UserForm({ user }: { readonly user?: User }): ReactNode {
  const { values, text, flag } = useFields({
    username: user?.user ?? '',
    password: '',
    roles: user?.roles ?? '',
    isExternal: String(user?.isExternal === true),
    isSuper: String(user?.type === 'Super'),
    isEnabled: String(user?.status !== 'disable'),
  })
  const type = values.isSuper === 'true' ? 'Super' : 'Normal'
  const status = values.isEnabled === 'true' ? 'enable' : 'disable'
  const differs = useDiffers(user)
  const changes = changesOf(user, { type, status })
  const isExternal = values.isExternal === 'true'
  const identity = identityChangesOf(user, values.roles.trim(), isExternal)
  const isRepair = differs && values.password === '' && Object.keys({ ...changes, ...identity }).length === 0
  const input = {
    username: values.username.trim(),
    password: values.password,
    ...identity,
    ...(isRepair ? { type, status } : changes),
  }
  return (
    <ChangeForm
      verb={user ? 'acl update-user' : 'acl create-user'}
      input={input}
      action={user ? t('Save') : t('Create')}
    >
      {user && <Text size="sm">{t('What you change here is saved on all brokers that run.')}</Text>}
      {isRepair && (
        <Notice tone="warning">
          {t(
            'This user is not the same on all brokers. Save without a change to give all of them this type and state.',
          )}
        </Notice>
      )}
      {!user && (
        <TextInput data-autofocus label={t('Name')} required autoComplete="off" {...text('username')} />
      )}
      <TextInput
        label={t('Secret key')}
        description={user && t('Leave it empty to keep the present one.')}
        type="password"
        autoComplete="new-password"
        required={!user && !isExternal}
        {...text('password')}
      />
      <Checkbox
        label={t('External')}
        description={t('It logs in with a token or a certificate.')}
        {...flag('isExternal')}
      />
      <TextInput label={t('Roles')} placeholder="viewer,billing" {...text('roles')} />
      <Checkbox
        label={t('Super user')}
        description={t('A super user may do everything.')}
        {...flag('isSuper')}
      />
      {user && <Checkbox label={t('Enabled')} {...flag('isEnabled')} />}
      {takesRights(input) && <OwnUserNotice name={user?.user} />}
    </ChangeForm>
  )
}

/** The row may be of a broker that has missed a change, so its other values must not reach the rest. */
function changesOf(user: User | undefined, { type, status }: Pick<User, 'type' | 'status'>): Partial<User> {
  return { ...(type !== user?.type && { type }), ...(user && status !== user.status && { status }) }
}

function identityChangesOf(user: User | undefined, roles: string, isExternal: boolean): Input {
  return {
    ...(roles !== (user?.roles ?? '') && (roles === '' ? { clearRoles: true } : { roles })),
    ...(isExternal && !user?.isExternal && { external: true }),
  }
}

function takesRights({ status, type }: Partial<User>): boolean {
  return type === 'Normal' || status === 'disable'
}

/** Whether the brokers have different versions of a user. */
function useDiffers(user: User | undefined): boolean {
  const rows = acrossBrokers(useVerb<User>('acl users').data?.rows ?? [])
  return rows.filter((row) => row.user === user?.user).length > 1
}

function typeTextOf({ isExternal, type }: User): string {
  const text = type === 'Super' ? t('Super user') : t('Normal user')
  return isExternal ? `${text} · ${t('External')}` : text
}
