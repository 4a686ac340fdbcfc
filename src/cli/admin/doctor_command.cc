// kvstore doctor.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "cli/admin/checkup.h"
#include "cli/admin/commands.h"
#include "cli/client/security_calls.h"

namespace kvstore::cli {
namespace {

// The metrics show a stalled backup only after two hours. Reading its status needs a majority.
async::Task<std::string> load_backup_error(ClientSession* session, const Checkup* checkup) {
    const auto node = std::ranges::find_if(checkup->nodes, [](const NodeCheckup& each) {
        return each.trouble.ok() && each.metric("kvstore_backup_scheduled") >= 1;
    });
    if (node == checkup->nodes.end() || !checkup->members.ok() ||
        !bytes_of(*checkup->members, "unconfirmed").value_or("").empty()) {
        co_return "";
    }
    const auto status = co_await load_node_json(session, node->address, "/v1/admin/backup");
    co_return status.ok() ? bytes_of(*status, "trouble").value_or("") : "";
}

CommandTask run_doctor(ClientSession* session) {
    KVSTORE_CO_TRY(const Checkup checkup, co_await examine_cluster(session));
    std::vector<Symptom> symptoms = admin::diagnose(checkup, session->env.clock.wall_now());
    const std::string backup_error = co_await load_backup_error(session, &checkup);
    if (!backup_error.empty()) {
        symptoms.insert(std::ranges::find(symptoms, Symptom::Weight::kNote, &Symptom::weight),
                        {.weight = Symptom::Weight::kWarning,
                         .node = "",
                         .what = "the backup reports an error",
                         .advice = "fix it, and check with `kvstore backup status`",
                         .detail = backup_error});
    }
    boost::json::array findings;
    std::string text;
    std::size_t problems = 0;
    for (const Symptom& symptom : symptoms) {
        problems += symptom.weight == Symptom::Weight::kProblem ? 1U : 0U;
        text += symptom_text(symptom);
        findings.push_back(boost::json::object{{"severity", symptom.weight_name()},
                                               {"node", symptom.node},
                                               {"what", symptom.what},
                                               {"detail", symptom.detail},
                                               {"advice", symptom.advice}});
    }
    text += "nodes: " + std::to_string(checkup.nodes.size()) +
            ", problems: " + std::to_string(problems) + "\n";
    print_text_or_json(*session,
                       {{"nodes", checkup.nodes.size()},
                        {"problems", problems},
                        {"findings", std::move(findings)}},
                       text);
    co_return problems == 0 ? ExitCode::kOk : ExitCode::kError;
}

}  // namespace

Commands doctor_commands() {
    return {
        {.words = "doctor",
         .group = CommandGroup::kDiagnostics,
         .summary = "Find problems in a cluster",
         .description = "Examines every node, and prints what is wrong and how to fix it. It "
                        "changes nothing. Exits with 1 if it finds a problem; warnings and notes "
                        "do not affect the exit code.",
         .examples = {{"Examine the whole cluster.", "kvstore doctor --endpoints n1:8080"}},
         .handler = with_client<run_doctor>()},
    };
}

}  // namespace kvstore::cli
