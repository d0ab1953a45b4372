import {
  Cable,
  Clock,
  Cpu,
  FolderTree,
  Gauge,
  Layers,
  ListOrdered,
  type LucideIcon,
  Mail,
  MailWarning,
  Network,
  ScrollText,
  Server,
  Settings,
  ShieldCheck,
  Split,
  Users,
} from 'lucide-react'
import type { ComponentType } from 'react'
import { AuditPage } from '../pages/audit/audit-page.tsx'
import { BrokersPage } from '../pages/brokers/brokers-page.tsx'
import { ClientsPage } from '../pages/clients/clients-page.tsx'
import { ClusterPage } from '../pages/cluster/cluster-page.tsx'
import { DeadLettersPage } from '../pages/dead-letters/dead-letters-page.tsx'
import { GroupLettersPage } from '../pages/dead-letters/group-letters-page.tsx'
import { ExchangePage } from '../pages/exchanges/exchange-page.tsx'
import { ExchangesPage } from '../pages/exchanges/exchanges-page.tsx'
import { GroupPage } from '../pages/groups/group-page.tsx'
import { GroupsPage } from '../pages/groups/groups-page.tsx'
import { MessagePage } from '../pages/messages/message-page.tsx'
import { MessagesPage } from '../pages/messages/messages-page.tsx'
import { MqttMessagesPage } from '../pages/mqtt/mqtt-messages-page.tsx'
import { SessionPage } from '../pages/mqtt/session-page.tsx'
import { SessionsPage } from '../pages/mqtt/sessions-page.tsx'
import { OverviewPage } from '../pages/overview/overview-page.tsx'
import { PendingPage } from '../pages/pending/pending-page.tsx'
import { QueuePage } from '../pages/queues/queue-page.tsx'
import { QueuesPage } from '../pages/queues/queues-page.tsx'
import { SettingsPage } from '../pages/settings/settings-page.tsx'
import { TopicPage } from '../pages/topics/topic-page.tsx'
import { TopicsPage } from '../pages/topics/topics-page.tsx'
import { UsersPage } from '../pages/users/users-page.tsx'
import type { Phrase } from '../text/language.ts'
import type { PageProtocol } from './use-protocols.ts'

/** An entry of the navigation. `menuGroups` gives it its place. */
export interface Section {
  /** Its name in addresses. */
  readonly page: string
  readonly title: Phrase
  readonly Icon: LucideIcon
  readonly List: ComponentType
  /** The menu leaves the page out while this protocol is off and has no data. */
  readonly protocol?: PageProtocol
  /** The page of one of its items. `by` is the parameter that names the item. */
  readonly detail?: { readonly page: string; readonly by: string; readonly View: ComponentType }
}

export const sections: readonly Section[] = [
  { page: '', title: 'Overview', Icon: Gauge, List: OverviewPage },
  {
    page: 'topics',
    title: 'Topics',
    Icon: Layers,
    List: TopicsPage,
    detail: { page: 'topic', by: 'name', View: TopicPage },
  },
  {
    page: 'messages',
    title: 'Messages',
    Icon: Mail,
    List: MessagesPage,
    detail: { page: 'message', by: 'topic', View: MessagePage },
  },
  {
    page: 'groups',
    title: 'Groups',
    Icon: Users,
    List: GroupsPage,
    detail: { page: 'group', by: 'name', View: GroupPage },
  },
  {
    page: 'dead-letters',
    title: 'Dead letters',
    Icon: MailWarning,
    List: DeadLettersPage,
    detail: { page: 'group-letters', by: 'name', View: GroupLettersPage },
  },
  { page: 'pending', title: 'Delays and transactions', Icon: Clock, List: PendingPage },
  {
    page: 'queues',
    title: 'AMQP queues',
    Icon: ListOrdered,
    List: QueuesPage,
    protocol: 'amqp',
    detail: { page: 'queue', by: 'name', View: QueuePage },
  },
  {
    page: 'exchanges',
    title: 'AMQP exchanges',
    Icon: Split,
    List: ExchangesPage,
    protocol: 'amqp',
    detail: { page: 'exchange', by: 'name', View: ExchangePage },
  },
  {
    page: 'sessions',
    title: 'MQTT sessions',
    Icon: Cpu,
    List: SessionsPage,
    protocol: 'mqtt',
    detail: { page: 'session', by: 'name', View: SessionPage },
  },
  { page: 'mqtt', title: 'MQTT messages', Icon: FolderTree, List: MqttMessagesPage, protocol: 'mqtt' },
  { page: 'clients', title: 'Clients', Icon: Cable, List: ClientsPage },
  { page: 'brokers', title: 'Brokers', Icon: Server, List: BrokersPage },
  { page: 'cluster', title: 'Cluster', Icon: Network, List: ClusterPage },
  { page: 'users', title: 'Users and policies', Icon: ShieldCheck, List: UsersPage },
  { page: 'audit', title: 'Audit log', Icon: ScrollText, List: AuditPage },
  { page: 'settings', title: 'Settings', Icon: Settings, List: SettingsPage },
]

/** The menu: the pages by the task that they serve. */
export const menuGroups: readonly { readonly title?: Phrase; readonly pages: readonly string[] }[] = [
  { pages: [''] },
  { title: 'Store and route', pages: ['topics', 'queues', 'exchanges'] },
  { title: 'Find messages', pages: ['messages', 'mqtt', 'dead-letters', 'pending'] },
  { title: 'Watch applications', pages: ['groups', 'clients', 'sessions'] },
  { title: 'Run the cluster', pages: ['brokers', 'cluster', 'settings'] },
  { title: 'Control access', pages: ['users', 'audit'] },
]
