// kvstore doctor.
#include <utility>

#include "cli/admin/checkup.h"
#include "cli/admin/commands.h"
#include "cli/client/security_calls.h"

namespace kvstore::cli {
namespace {

CommandTask run_doctor(ClientSession* session) {
    KVSTORE_CO_TRY(const Checkup checkup, co_await examine_cluster(session));
    boost::json::array findings;
    std::string text;
    std::size_t problems = 0;
    for (const Symptom& symptom : admin::diagnose(checkup, session->env.clock.wall_now())) {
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
    print_answer(*session,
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
