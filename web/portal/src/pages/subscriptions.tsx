import { Decisions } from '../parts/decisions'
import { Page } from '../parts/parts'
import { useText } from '../text/text'

const Subscriptions = () => {
  const t = useText()
  return (
    <Page title={t('subs.title')} intro={t('subs.intro')}>
      <Decisions />
    </Page>
  )
}
export default Subscriptions
