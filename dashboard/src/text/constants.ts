import type { Maybe } from '../api/rows.ts'
import { UNKNOWN } from './format.ts'
import { locale } from './language.ts'

/** Constants that cannot be spelled out word by word. */
const NAMES: Readonly<Record<string, readonly [english: string, chinese?: string]>> = {
  UNSPECIFIED: ['Any', '不限'],
  FIFO: ['Ordered', '顺序'],
  SYNC_MASTER: ['Master, synchronous', '主节点（同步）'],
  ASYNC_MASTER: ['Master, asynchronous', '主节点（异步）'],
  SEND_OK: ['OK', '成功'],
  NODE_JS: ['Node.js'],
  CPP: ['C++'],
  DOTNET: ['.NET'],
  PHP: ['PHP'],
  HTTP: ['HTTP'],
  INVOKE_BROKER_TO_RESET_OFFSET: ['Reset offset', '重置位点'],
  DELETE_SUBSCRIPTIONGROUP: ['Delete group', '删除消费组'],
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP: ['Create or change group', '创建或修改消费组'],
  UPDATE_AND_CREATE_TOPIC: ['Create or change topic', '创建或修改主题'],
  DELETE_TOPIC_IN_BROKER: ['Delete topic in broker', '删除 Broker 中的主题'],
  DELETE_TOPIC_IN_NAMESRV: ['Delete topic in NameServer', '删除 NameServer 中的主题'],
}

/** The Chinese words of the other constants. A plural has the entry of its singular. */
const WORDS: ReadonlyMap<string, string> = new Map(
  `normal:普通 delay:延时 transaction:事务 mixed:混合 priority:优先级 lite:轻量 other:其他 master:主节点 slave:从节点
  leader:领导者 follower:跟随者 learner:学习者 candidate:候选者 down:宕机 refused:被拒绝的 flush:刷盘 disk:磁盘 timeout:超时
  not:不 available:可用 create:创建 update:修改 alter:修改 incremental:增量 delete:删除 remove:移除 add:添加 set:设置 get:读取
  list:列出 query:查询 view:查看 browse:浏览 peek:查看 pull:拉取 send:发送 publish:发布 purge:清空 move:移动 close:关闭
  disconnect:断开 reset:重置 undo:撤销 skip:跳过 clone:复制 import:导入 start:开始 cancel:取消 raise:提升 commit:提交
  topic:主题 group:消费组 consumer:消费者 offset:位点 change:变更 message:消息 batch:批量 record:记录 partition:分区 queue:队列
  exchange:交换机 binding:绑定 vhost:虚拟主机 session:会话 retained:保留消息 device:设备 rule:规则 password:密码 user:用户
  acl:权限 config:配置 connection:连接 operation:操作 feature:特性 level:级别 broker:Broker namesrv:NameServer kafka:Kafka`
    .split(/\s+/)
    .map((pair) => pair.split(':') as [string, string]),
)

/**
 * Spells out a constant of the server, such as a role or a request: `TERN_PURGE_TOPIC` is `Purge topic`. One with an
 * unknown word is in English, like the server's messages. Never pass a name that a user has chosen.
 */
export function constantText(constant: Maybe<string>): string {
  if (!constant || !/^[A-Z][A-Z\d_]+$/.test(constant)) return constant || UNKNOWN
  const isChinese = locale() === 'zh-CN'
  const name = NAMES[constant]
  if (name) return (isChinese && name[1]) || name[0]
  const words = constant
    .toLowerCase()
    .replace(/^(tern|auth)_|_v2$/g, '')
    .split('_')
  const chinese = words.map((word) => WORDS.get(word) ?? WORDS.get(word.replace(/s$/, '')))
  if (isChinese && !chinese.includes(undefined)) return chinese.join('')
  return words.join(' ').replace(/^./, (first) => first.toUpperCase())
}
