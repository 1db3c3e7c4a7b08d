package org.example

import dev.mortise.lock.spring.CurrentLease
import dev.mortise.lock.spring.Locked
import java.util.UUID
import org.assertj.core.api.Assertions.assertThat
import org.springframework.stereotype.Component

@JvmInline value class Sku(val value: String)

@JvmInline value class Id(val number: Long)

@JvmInline value class Label(val value: String) {
    override fun toString() = "label-$value"
}

@JvmInline value class BareText(val value: String) {
    override fun toString() = value
}

@JvmInline value class BareNumber(val value: Long) {
    override fun toString() = "$value"
}

@JvmInline value class BareUuid(val value: UUID) {
    override fun toString() = value.toString()
}

data class Order(val id: Id, val parent: Id?, val skus: List<Sku>)

class Tenant(val name: String)

class Names {
    fun format(id: Any) = (id as Id).number
}

@Component
class InProjection {
    @Locked(name = "a", key = "#skus.![#shop + ':' + #this]")
    fun work(shop: String, skus: List<Sku>) {}
}

@Component
class NullableNumber {
    @Locked(name = "a", key = "#shop + ':' + #id")
    fun work(shop: String, id: Id?) {}
}

@Component
class WithDefault {
    @Locked(name = "a", key = "#shop + ':' + (#id ?: 'none')")
    fun work(shop: String, id: Id?) {}
}

@Component
class InCondition {
    @Locked(name = "a", key = "#id == null ? 'none' : 'id:' + #id")
    fun work(id: Id?) {}
}

@Component
class NullableProperty {
    @Locked(name = "a", key = "'id:' + #order.parent")
    fun work(order: Order) {}
}

@Component
class Indexed {
    @Locked(name = "a", key = "'sku:' + #order.skus[0]")
    fun work(order: Order) {}
}

@Component
class Got {
    @Locked(name = "a", key = "'sku:' + #skus.get(0)")
    fun work(skus: List<Sku>) {}
}

@Component
class MapKeys {
    @Locked(name = "a", key = "#counts.!['sku:' + key]")
    fun work(counts: Map<Sku, Int>) {}
}

@Component
class Projected {
    @Locked(name = "a", key = "#orders.![parent].!['id:' + #this]")
    fun work(orders: List<Order>) {}
}

@Component
class Listed {
    @Locked(name = "a", key = "{#from, #to}.!['id:' + #this]")
    fun work(from: Id?, to: Id?) {}
}

@Component
class Formatted {
    @Locked(name = "a", key = "'%s:%s'.formatted(#shop, #id)")
    fun work(shop: String, id: Id?) {}
}

@Component
class FormattedStatically {
    @Locked(name = "a", key = "T(String).format('%s:%s', #shop, #id)")
    fun work(shop: String, id: Id?) {}
}

@Component
class Elements {
    @Locked(name = "a", key = "#skus")
    fun work(skus: Set<Sku>) {}
}

@Component
class OwnText {
    @Locked(name = "a", key = "#labels.!['label:' + #this]")
    fun work(labels: List<Label>) {}
}

private fun name() = CurrentLease.get().name()

@Component
class Keys {
    @Locked(name = "a", key = "#shop + ':' + #sku")
    fun bare(shop: String, sku: Sku) = name()

    @Locked(name = "a", key = "#shop + ':' + #sku")
    fun nullableText(shop: String, sku: Sku?) = name()

    @Locked(name = "a", key = "#skus.![#shop + ':' + value]")
    fun byProperty(shop: String, skus: List<Sku>) = name()

    @Locked(name = "a", key = "#skus.![#shop + ':' + #this.toString()]")
    fun byText(shop: String, skus: List<Sku>) = name()

    @Locked(name = "a", key = "'id:' + #order.id")
    fun bareProperty(order: Order) = name()

    @Locked(name = "a", key = "#id == null ? 'none' : 'id:' + #id.number")
    fun tested(id: Id?) = name()

    @Locked(name = "a", key = "'id:' + (#id ?: #other).number")
    fun eitherProperty(id: Id?, other: Id?) = name()

    @Locked(name = "a", key = "'id:' + @names.format(#id)")
    fun passed(id: Id?) = name()

    @Locked(name = "a", key = "'count:' + #counts[#id] + ':' + #skus.size()")
    fun lookedUp(counts: Map<Id, Int>, id: Id?, skus: List<Sku>) = name()

    @Locked(name = "a", key = "#texts[0] + ':' + #number + ':' + #uuids[0]")
    fun withBareTexts(texts: List<BareText>, number: BareNumber?, uuids: List<BareUuid>) = name()

    @Locked(name = "a", key = "#tenant.name + ':' + #id")
    context(tenant: Tenant)
    fun inContext(id: String) = name()

    @Locked(name = "a", key = "#id")
    context(tenant: Tenant)
    fun besideContext(id: String) = name()
}

class KotlinKeyCases {
    private fun withKeys(test: (Keys) -> Unit) {
        Cases.withMortise()
            .withUserConfiguration(Keys::class.java)
            .withBean("names", Names::class.java, java.util.function.Supplier { Names() })
            .run { test(it.getBean(Keys::class.java)) }
    }

    fun theTextOfABoxedValueClassIsRefused() {
        for (bean in listOf(
            InProjection::class,
            NullableNumber::class,
            WithDefault::class,
            InCondition::class,
            NullableProperty::class,
            Indexed::class,
            Got::class,
            MapKeys::class,
            Projected::class,
            Listed::class,
            Formatted::class,
            FormattedStatically::class,
            Elements::class,
            OwnText::class,
        )) {
            Cases.withMortise().withUserConfiguration(bean.java).run {
                assertThat(it.startupFailure)
                    .describedAs(bean.simpleName)
                    .hasMessageContainingAll("${bean.simpleName}.work", "text of a boxed", ".toString(), which keeps the name")
                    .hasMessageMatching("(?s).*(Sku.* \\.value|Label.* \\.value|Id.* \\.number), which changes.*")
            }
        }
    }

    fun itsPropertyGivesTheLockOfTheBareValue() = withKeys {
        val sku = Sku("x")
        assertThat(listOf(it.bare("s", sku), it.nullableText("s", sku), it.byProperty("s", listOf(sku))))
            .containsOnly("a:s:x")
        val id = Id(7)
        assertThat(listOf(it.bareProperty(Order(id, null, listOf())), it.tested(id), it.eitherProperty(null, id), it.passed(id)))
            .containsOnly("a:id:7")
    }

    fun anExplicitTextKeepsItsName() = withKeys {
        assertThat(it.byText("s", listOf(Sku("x")))).isEqualTo("a:s:Sku(value=x)")
    }

    fun aBoxThatGivesNoOtherTextIsAccepted() = withKeys {
        assertThat(it.lookedUp(mapOf(Id(7) to 2), Id(7), listOf())).isEqualTo("a:count:2:0")
        val uuid = UUID(1, 2)
        assertThat(it.withBareTexts(listOf(BareText("x")), BareNumber(7), listOf(BareUuid(uuid)))).isEqualTo("a:x:7:$uuid")
    }

    fun aKeyGetsItsArgumentBesideAContextParameter() = withKeys {
        context(Tenant("acme")) {
            assertThat(it.inContext("7")).isEqualTo("a:acme:7")
            assertThat(it.besideContext("7")).isEqualTo("a:7")
        }
    }
}
