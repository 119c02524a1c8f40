"""Random expressions for the parameter `filter`."""
from compare_requests import Dice

# Each selector has values that it may find. A selector that ends in `Tags` or `Meta` is a collection.
Selectors = dict[str, list[str]]
NODE: Selectors = {"Node": ["db-1", "127.0.0.1", "DB-1"], "Address": ["10.1.0.1", "127.0.0.1"], "Meta.rack": ["1", "2"]}
INSTANCE: Selectors = {"ID": ["web", "web-2", "x@y"], "Tags": ["primary", "Primary", "v1.2"], "Port": ["80", "0"],
                       "Address": ["10.0.0.7", ""], "Meta": ["env", "zone"], "Meta.env": ["prod", "test"]}
SERVICE = INSTANCE | {"Service": ["web", "Web", "db"], "Weights.Passing": ["1", "3"]}
CHECK: Selectors = {"Status": ["passing", "warning", "critical"], "CheckID": ["alive", "serfHealth", "service:web"],
                    "ServiceID": ["web", "db", ""], "Node": NODE["Node"]}
MALFORMED = ["(", "Node ==", "== 1", 'Node = "a"', 'Node == "a', "not", 'Node == "a" and', 'Unknown == "a"', " "]


def below(prefix: str, selectors: Selectors) -> Selectors:
    return {prefix + name: values for name, values in selectors.items()}


SELECTORS = {
    "agent/services": SERVICE, "agent/checks": CHECK,
    "catalog/nodes": NODE, "catalog/node/": SERVICE,
    "catalog/service/": below("Service", INSTANCE) | {"Node": NODE["Node"], "ServiceName": SERVICE["Service"]},
    "health/service/": below("Node.", NODE) | below("Service.", SERVICE) | below("Checks.", CHECK),
    "health/checks/": CHECK, "health/node/": CHECK, "health/state/": CHECK,
}


def expression(dice: Dice, route: str) -> str:
    return dice.choice(MALFORMED) if dice.chance(0.06) else compound(dice, SELECTORS[route], depth=2)


def compound(dice: Dice, selectors: Selectors, depth: int) -> str:
    if depth == 0 or dice.chance(0.6):
        return comparison(dice, selectors)
    form = dice.choice(["{} and {}", "{} or {}", "not {}", "not ({})", "({}) and ({})"])
    return form.format(compound(dice, selectors, depth - 1), compound(dice, selectors, depth - 1))


def comparison(dice: Dice, selectors: Selectors) -> str:
    selector = dice.choice(list(selectors))
    text = dice.choice(selectors[selector])
    value = dice.choice([f'"{text}"', f'"{text}"', f"`{text}`", *([text] if text.isalnum() else [])])
    equality = ["{0} == {1}", "{0}=={1}", "{0} != {1}"]
    membership = ["{1} in {0}", "{1} not in {0}", "{0} contains {1}", "{0} not contains {1}", "{0} is empty",
                  "{0} is not empty"]
    usual, rare = (membership, equality) if selector.endswith(("Tags", "Meta")) else (equality, membership)
    return dice.mostly(usual, rare, 0.04).format(selector, value)
