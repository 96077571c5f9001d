#!/usr/bin/python
"""Finds the checks that must outlast a change of recipes. In check mode, it also validates the variables."""

import json

from ansible.module_utils.basic import AnsibleModule

# Other errors may come from a user or a file that check mode has not created.
CERTAIN_ERRORS = ("ERR_CONFIG_DECODE", "ERR_CONFIG_RANGE", "ERR_DURATION")


def read_json(path):
    try:
        with open(path) as file:
            return json.load(file)
    except (OSError, ValueError):
        return {}


def outgoing_checks(path, config, recipes, managed):
    """Returns the definitions of the removed checks that an installed recipe uses until the role updates it."""
    names = set()
    for name in set(managed) | set(recipes):
        for duty in read_json("/etc/reeve/%s.json" % name).get("duties", {}).values():
            names.update(duty.get("checks", []))
    names.difference_update(config.get("checks") or {})
    for recipe in recipes.values():
        # A removed check that is still wanted must fail the validation.
        wanted = options_of(recipe).get("checks") or []
        names.difference_update(wanted if isinstance(wanted, list) else str(wanted).replace(",", " ").split())
    return {name: check for name, check in (read_json(path).get("checks") or {}).items() if name in names}


def options_of(recipe):
    return (recipe or {}).get("set") or {}


def config_errors(module, path, config):
    command = ["reeve", "config", "check", "-json", "-as=" + path, "/dev/stdin"]
    _, output, errors = module.run_command(command, data=json.dumps(config))
    for error in json.loads(output)["mistakes"] if output else [{"code": "", "text": errors}]:
        text = "reeve_config: " + "; ".join(filter(None, [error["text"], error.get("hint")]))
        if error["code"] in CERTAIN_ERRORS:
            yield text
        else:
            module.warn(text)


def recipe_errors(module, recipes):
    for name, recipe in recipes.items():
        source = (recipe or {}).get("recipe", name)
        for key in sorted(set(recipe or {}) - {"recipe", "set", "tags"}):
            yield "reeve_recipes.%s: unknown key '%s'; use recipe, set or tags" % (name, key)
        code, output, errors = module.run_command(["reeve", "recipe", "show", "-json", source])
        if code == 0:
            known = list(json.loads(output)["options"])
            for option in sorted(set(options_of(recipe)) - set(known)):
                yield "reeve_recipes.%s: no option '%s'; the recipe has %s" % (name, option, ", ".join(known) or "none")
        # Check mode may not have copied the directory of a custom recipe.
        elif "/" not in source:
            yield "reeve_recipes.%s: %s" % (name, errors.strip())


def main():
    module = AnsibleModule(
        argument_spec={
            "path": {"required": True},
            # This is JSON, because no_log would mask each value of a dictionary in the result.
            "config": {"required": True, "no_log": True},
            "recipes": {"type": "dict", "required": True},
            "managed": {"type": "list", "elements": "str", "required": True},
            "is_upgrade": {"type": "bool", "required": True},
        },
        supports_check_mode=True,
    )
    path = module.params["path"]
    config, recipes = json.loads(module.params["config"]), module.params["recipes"]
    outgoing = outgoing_checks(path, config, recipes, module.params["managed"])
    if module.check_mode:
        if outgoing:
            config["checks"] = {**(config.get("checks") or {}), **outgoing}
        errors = [*config_errors(module, path, config), *recipe_errors(module, recipes)]
        if errors and not module.params["is_upgrade"]:
            module.fail_json(msg="\n".join(errors))
        for error in errors:
            module.warn("The installed release rejects this, but reeve_package may accept it: " + error)
    module.exit_json(outgoing_checks=outgoing)


if __name__ == "__main__":
    main()
