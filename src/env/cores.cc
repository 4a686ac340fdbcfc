#include "env/cores.h"

#include "async/sync.h"
#include "env/env.h"

namespace kvstore::env {
namespace {

async::Task<void> work_and_report(Env* env,
                                  CoreWork* work,
                                  CoreId caller,
                                  async::OneShot<bool>* done) {
    co_await (*work)(env);
    env->cores.post(caller, [done] { done->set(/*value=*/true); });
}

async::Task<void> visit_core(Env* env, CoreId core, CoreWork* work) {
    async::OneShot<bool> done(env->scheduler);
    env->cores.post(core,
                    [there = &env->cores.env_of(core), work, caller = env->cores.self(), &done] {
                        async::spawn(work_and_report(there, work, caller, &done));
                    });
    co_await done;
}

async::Task<void> call(Callback<void(CoreId core)>* work, CoreId core) {
    (*work)(core);
    co_return;
}

}  // namespace

async::Task<void> run_on_all_cores(Env* env, CoreWork work) {
    async::Gate visits(env->scheduler);
    for (std::uint32_t core = 0; core < env->cores.count(); ++core) {
        visits.spawn(visit_core(env, CoreId(core), &work));
    }
    co_await visits.close();
}

async::Task<void> call_on_all_cores(Env* env, Callback<void(CoreId core)> work) {
    const auto call_there = [&work](Env* there) {
        return call(&work, there->cores.self());
    };
    co_await run_on_all_cores(env, call_there);
}

async::Task<void> wait_for_all_cores(Env* env) {
    return call_on_all_cores(env, [](CoreId /*core*/) {});
}

}  // namespace kvstore::env
