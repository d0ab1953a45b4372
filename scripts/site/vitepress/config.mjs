// The configuration of VitePress. It renders the pages as GitHub does, so that they need no changes for the site.
import sidebar from './sidebar.json'

/** Other HTML is shown as text, because Vue would take a placeholder such as <topic> for a component. */
const KEPT_HTML = /^(&|<!--|<\/?(br|details|summary|sub|sup|kbd)\b)/

const withoutInterpolation = (html) => html.replaceAll('{{', '&#123;&#123;')

function renderAsGitHub(md) {
  const { escapeHtml } = md.utils
  const { rules } = md.renderer
  const { code_inline, fence, text } = rules
  md.disable('emoji')
  rules.text = (...args) => withoutInterpolation(text(...args))
  rules.code_inline = (...args) => withoutInterpolation(code_inline(...args))
  rules.html_inline = (tokens, at) => {
    const { content } = tokens[at]
    return KEPT_HTML.test(content) ? content : escapeHtml(content)
  }
  rules.fence = (tokens, at, ...rest) =>
    tokens[at].info === 'mermaid'
      ? `<MermaidDiagram source="${escapeHtml(tokens[at].content)}" />`
      : fence(tokens, at, ...rest)
  // an indented block gets the frame and the copy button of a fenced one
  rules.code_block = fence
}

export default {
  title: 'TernMQ',
  description: 'A message broker for the clients of RocketMQ, Kafka, RabbitMQ, ActiveMQ and MQTT',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // otherwise each page would contain the whole navigation as data
  metaChunk: true,
  // these are addresses of the reader's broker
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    attrs: { disable: true },
    anchor: {
      slugify: (heading) =>
        heading
          .toLowerCase()
          .replace(/[^\p{L}\p{N}\s_-]/gu, '')
          .replaceAll(' ', '-'),
    },
    config: renderAsGitHub,
  },
  vite: { build: { chunkSizeWarningLimit: 4000 } },
  themeConfig: {
    nav: [{ text: 'All pages', link: '/docs/' }],
    sidebar,
    outline: [2, 3],
    search: { provider: 'local', options: { detailedView: true } },
  },
}
