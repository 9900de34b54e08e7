"""The manual's recipe for topics and ACLs in files, with OpenTofu and its provider for Kafka."""

import os
import platform
import re
import subprocess
from pathlib import Path

from harness import programs
from harness.lab import Lab
from harness.secured import SecuredCluster, password_of

HERE = Path(__file__).parent
PAGE = HERE.parents[2] / "docs/operate/terraform.md"
PROVIDER = "github.com/Mongey/terraform-provider-kafka"
# The exit codes of `plan -detailed-exitcode`.
UNCHANGED, CHANGED = 0, 2


def build_provider() -> Path:
    """Builds the version that `go.mod` names, and returns a folder from which `tofu init` installs it."""
    mirror = programs.TARGET / "programs/terraform-providers"
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    program = mirror / f"registry.opentofu.org/mongey/kafka/0.13.1/linux_{architecture}/terraform-provider-kafka"
    subprocess.run([programs.go(), "build", "-o", program, PROVIDER], cwd=HERE, check=True)
    return mirror


def test_the_recipe_creates_changes_imports_and_revokes(lab: Lab) -> None:
    mirror = build_provider()
    cluster = SecuredCluster(lab, nodes=3)
    [recipe] = re.findall(r"```hcl\n(.*?)```", PAGE.read_text(), re.DOTALL)
    recipe = recipe.replace("localhost:9092", cluster.addresses["users1"])
    variables = os.environ | {"KAFKA_SASL_USERNAME": "admin", "KAFKA_SASL_PASSWORD": password_of("admin"), "CHECKPOINT_DISABLE": "1"}

    def tofu(text: str, *arguments: str, code: int = 0) -> str:
        (lab.folder / "main.tf").write_text(text)
        command = [str(programs.opentofu()), arguments[0], "-no-color", "-input=false", *arguments[1:]]
        done = subprocess.run(command, cwd=lab.folder, env=variables, capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def apply(text: str) -> None:
        tofu(text, "apply", "-auto-approve")
        tofu(text, "plan", "-detailed-exitcode", code=UNCHANGED)

    tofu(recipe, "init", f"-plugin-dir={mirror}")
    apply(recipe)
    assert "User:ann" in cluster.milena("acl", "list")
    cluster.milena("produce", "orders", stdin="kept\n")

    changed = recipe.replace("partitions         = 3", "partitions = 5").replace("604800000", "86400000")
    apply(changed)
    assert re.search(r"^orders +5 ", cluster.milena("topic", "list"), re.MULTILINE)
    assert "86400000" in cluster.milena("topic", "settings", "orders")

    cluster.milena("topic", "alter", "orders", "--set", "retention.ms=999999999")
    assert "999999999" in tofu(changed, "plan", "-detailed-exitcode", code=CHANGED)
    apply(changed)

    assert "prevent_destroy" in tofu(recipe, "apply", "-auto-approve", code=1)

    cluster.milena("topic", "create", "older", "--partitions", "2")
    with_older = changed + 'resource "kafka_topic" "older" {\n name = "older"\n partitions = 2\n replication_factor = 3\n}\n'
    tofu(with_older, "import", "kafka_topic.older", "older")
    tofu(with_older, "plan", "-detailed-exitcode", code=UNCHANGED)

    apply(re.sub(r'resource "kafka_acl".*?\n}\n', "", with_older, flags=re.DOTALL))
    assert "User:ann" not in cluster.milena("acl", "list")
    assert [record["value"] for record in cluster.records("orders")] == ["kept"]
